-- Equal values are one key, however they are written.
CREATE TABLE p (n numeric PRIMARY KEY, j jsonb UNIQUE, a int[] UNIQUE, i interval UNIQUE, c bpchar UNIQUE, h inet UNIQUE);
INSERT INTO p VALUES (1.0, '{"a": 1.0}', '{1,NULL}', '1 day', 'x', '10.0.0.1');
INSERT INTO p (n) VALUES (2), (-3.5), ('NaN');
INSERT INTO p (n) VALUES (1.00);
INSERT INTO p (n) VALUES (NULL);
INSERT INTO p (n, j) VALUES (9, '{"a": 1}');
INSERT INTO p (n, a) VALUES (9, '{1,NULL}');
INSERT INTO p (n, i) VALUES (9, '24 hours');
INSERT INTO p (n, c) VALUES (9, 'x ');
INSERT INTO p (n, h) VALUES (9, '10.0.0.1/32');
INSERT INTO p (n, a) VALUES (9, '[0:1]={1,NULL}');
INSERT INTO p (n) VALUES (1) ON CONFLICT (n) DO UPDATE SET c = 'y' RETURNING *;
INSERT INTO p (n) VALUES (1) ON CONFLICT ON CONSTRAINT p_pkey DO NOTHING;
SELECT n, i, count(*) FROM p GROUP BY n ORDER BY n;
SELECT conname, contype, conkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'p'::regclass;
SELECT indkey, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'p'::regclass AND indisprimary;
ALTER TABLE p ADD PRIMARY KEY (j);
ALTER TABLE p ALTER n DROP NOT NULL;
DROP INDEX p_pkey;
CREATE TABLE bad (j json PRIMARY KEY);

-- Foreign keys.
CREATE TABLE c (n numeric REFERENCES p ON UPDATE CASCADE ON DELETE CASCADE, m int REFERENCES p, i interval REFERENCES p (i) ON DELETE SET NULL);
INSERT INTO c VALUES (1.000, 2, NULL), (-3.50, NULL, '24 hours');
INSERT INTO c (n) VALUES (7);
INSERT INTO c (m) VALUES (7);
DELETE FROM p WHERE n = 2;
UPDATE p SET n = 2.0 WHERE n = 2;
UPDATE p SET n = -4 WHERE n < 0;
UPDATE p SET n = 1.00 WHERE n = 1;
TABLE c;
DELETE FROM p WHERE n = 1;
TABLE c;
SELECT confkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass;
ALTER TABLE p DROP CONSTRAINT p_pkey;
ALTER TABLE p DROP CONSTRAINT p_pkey CASCADE;
ALTER TABLE p ADD PRIMARY KEY (n);
INSERT INTO c (n) VALUES (7);
ALTER TABLE c ADD FOREIGN KEY (n) REFERENCES p;
CREATE TABLE tree (path int[] PRIMARY KEY, parent int[] REFERENCES tree ON DELETE CASCADE);
INSERT INTO tree VALUES ('{1,2}', '{1}'), ('{1}', '{1}');
DELETE FROM tree WHERE path = '{1}';
TABLE tree;

-- A key survives a change of its type in both directions.
CREATE TABLE k (id int PRIMARY KEY, v int);
CREATE TABLE r (k int REFERENCES k);
CREATE INDEX ON k (v, id DESC);
COMMENT ON CONSTRAINT k_pkey ON k IS 'kept';
INSERT INTO k VALUES (1, 1);
INSERT INTO r VALUES (1);
ALTER TABLE k ALTER id TYPE numeric;
INSERT INTO k VALUES (1.0, 2);
DELETE FROM k;
ALTER TABLE k ALTER id TYPE bigint;
INSERT INTO r VALUES (2);
SELECT indexdef FROM pg_indexes WHERE tablename = 'k';
SELECT obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'k_pkey';

-- A deferrable primary key.
CREATE TABLE d (id serial PRIMARY KEY DEFERRABLE, v text);
INSERT INTO d (v) VALUES ('a'), ('b');
UPDATE d SET id = id + 1;
UPDATE d SET id = 5;
BEGIN;
SET CONSTRAINTS d_pkey DEFERRED;
UPDATE d SET id = 5;
COMMIT;
SELECT v FROM d GROUP BY id;
CREATE TABLE bad (d int REFERENCES d);
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'd_pkey';

-- NULLS NOT DISTINCT.
CREATE TABLE u (a int, b text, c int UNIQUE NULLS NOT DISTINCT, UNIQUE NULLS NOT DISTINCT (a, b), UNIQUE (a, b));
INSERT INTO u VALUES (1, NULL, NULL), (NULL, NULL, 1);
INSERT INTO u VALUES (1, NULL, 2);
INSERT INTO u VALUES (2, NULL, NULL) ON CONFLICT (c) DO UPDATE SET a = 3 RETURNING *;
CREATE UNIQUE INDEX ON u (b) NULLS NOT DISTINCT;
CREATE TABLE v (c int REFERENCES u (c));
INSERT INTO v VALUES (NULL);
DELETE FROM u WHERE c IS NULL;
SELECT conname, pg_get_constraintdef(oid), pg_get_indexdef(conindid) FROM pg_constraint WHERE conrelid = 'u'::regclass;

-- INCLUDE, methods and operator classes.
CREATE TABLE o (a int, b text, c json, d varchar(9), PRIMARY KEY (a) INCLUDE (b), UNIQUE (d) INCLUDE (c));
CREATE INDEX ON o (a int4_ops DESC NULLS LAST, d varchar_pattern_ops NULLS FIRST) INCLUDE (c, a);
CREATE INDEX ON o USING hash (b);
CREATE INDEX ON o USING brin (a);
CREATE INDEX ON o (a, a, d text_ops);
INSERT INTO o VALUES (1, repeat('x', 9000), '1', 'd');
INSERT INTO o VALUES (2, 'y', '2', 'd');
SELECT a FROM o WHERE b = repeat('x', 9000);
SELECT pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 2, true), indkey, indnatts, indnkeyatts, amname
  FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am m ON m.oid = relam WHERE indrelid = 'o'::regclass;
SELECT conkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'o'::regclass;
ALTER TABLE o DROP c;
SELECT indexname FROM pg_indexes WHERE tablename = 'o';
CREATE UNIQUE INDEX ON o USING hash (a);
CREATE INDEX ON o USING hash (a, b);
CREATE INDEX ON o USING hash (a DESC);
CREATE INDEX ON o USING nothing (a);
CREATE INDEX ON o (a text_ops);
CREATE INDEX ON o (a no_ops);
CREATE INDEX ON o (a) INCLUDE (z);
