-- Equal values are one key, however they are written.
CREATE TABLE p (n numeric PRIMARY KEY, j jsonb UNIQUE, a int[] UNIQUE, i interval UNIQUE, c bpchar UNIQUE, h inet UNIQUE);
= CREATE TABLE
INSERT INTO p VALUES (1.0, '{"a": 1.0}', '{1,NULL}', '1 day', 'x', '10.0.0.1');
= INSERT 0 1
INSERT INTO p (n) VALUES (2), (-3.5), ('NaN');
= INSERT 0 3
INSERT INTO p (n) VALUES (1.00);
! 23505
INSERT INTO p (n) VALUES (NULL);
! 23502
INSERT INTO p (n, j) VALUES (9, '{"a": 1}');
! 23505
INSERT INTO p (n, a) VALUES (9, '{1,NULL}');
! 23505
INSERT INTO p (n, i) VALUES (9, '24 hours');
! 23505
INSERT INTO p (n, c) VALUES (9, 'x ');
! 23505
INSERT INTO p (n, h) VALUES (9, '10.0.0.1/32');
! 23505
INSERT INTO p (n, a) VALUES (9, '[0:1]={1,NULL}');
= INSERT 0 1
INSERT INTO p (n) VALUES (1) ON CONFLICT (n) DO UPDATE SET c = 'y' RETURNING *;
: n numeric | j jsonb | a integer[] | i interval | c character | h inet
| 1.0 | {"a": 1.0} | {1,NULL} | 1 day | y | 10.0.0.1
= INSERT 0 1
INSERT INTO p (n) VALUES (1) ON CONFLICT ON CONSTRAINT p_pkey DO NOTHING;
= INSERT 0 0
SELECT n, i, count(*) FROM p GROUP BY n ORDER BY n;
: n numeric | i interval | count bigint
| -3.5 | NULL | 1
| 1.0 | 1 day | 1
| 2 | NULL | 1
| 9 | NULL | 1
| NaN | NULL | 1
SELECT conname, contype, conkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'p'::regclass;
: conname name | contype "char" | conkey smallint[] | pg_get_constraintdef text
| p_n_not_null | n | {1} | NOT NULL n
| p_pkey | p | {1} | PRIMARY KEY (n)
| p_j_key | u | {2} | UNIQUE (j)
| p_a_key | u | {3} | UNIQUE (a)
| p_i_key | u | {4} | UNIQUE (i)
| p_c_key | u | {5} | UNIQUE (c)
| p_h_key | u | {6} | UNIQUE (h)
SELECT indkey, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'p'::regclass AND indisprimary;
: indkey int2vector | pg_get_indexdef text
| 1 | CREATE UNIQUE INDEX p_pkey ON public.p USING btree (n)
ALTER TABLE p ADD PRIMARY KEY (j);
! 42P16
ALTER TABLE p ALTER n DROP NOT NULL;
! 42P16
DROP INDEX p_pkey;
! 2BP01
CREATE TABLE bad (j json PRIMARY KEY);
! 42704

-- Foreign keys.
CREATE TABLE c (n numeric REFERENCES p ON UPDATE CASCADE ON DELETE CASCADE, m int REFERENCES p, i interval REFERENCES p (i) ON DELETE SET NULL);
= CREATE TABLE
INSERT INTO c VALUES (1.000, 2, NULL), (-3.50, NULL, '24 hours');
= INSERT 0 2
INSERT INTO c (n) VALUES (7);
! 23503
INSERT INTO c (m) VALUES (7);
! 23503
DELETE FROM p WHERE n = 2;
! 23503
UPDATE p SET n = 2.0 WHERE n = 2;
= UPDATE 1
UPDATE p SET n = -4 WHERE n < 0;
= UPDATE 1
UPDATE p SET n = 1.00 WHERE n = 1;
= UPDATE 1
TABLE c;
: n numeric | m integer | i interval
| -4 | NULL | 24:00:00
| 1.00 | 2 | NULL
DELETE FROM p WHERE n = 1;
= DELETE 1
TABLE c;
: n numeric | m integer | i interval
| -4 | NULL | NULL
SELECT confkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass;
: confkey smallint[] | pg_get_constraintdef text
| {1} | FOREIGN KEY (n) REFERENCES p(n) ON UPDATE CASCADE ON DELETE CASCADE
| {1} | FOREIGN KEY (m) REFERENCES p(n)
| {4} | FOREIGN KEY (i) REFERENCES p(i) ON DELETE SET NULL
ALTER TABLE p DROP CONSTRAINT p_pkey;
! 2BP01
ALTER TABLE p DROP CONSTRAINT p_pkey CASCADE;
= ALTER TABLE
ALTER TABLE p ADD PRIMARY KEY (n);
= ALTER TABLE
INSERT INTO c (n) VALUES (7);
= INSERT 0 1
ALTER TABLE c ADD FOREIGN KEY (n) REFERENCES p;
! 23503
CREATE TABLE tree (path int[] PRIMARY KEY, parent int[] REFERENCES tree ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO tree VALUES ('{1,2}', '{1}'), ('{1}', '{1}');
= INSERT 0 2
DELETE FROM tree WHERE path = '{1}';
= DELETE 1
TABLE tree;
: path integer[] | parent integer[]

-- A key survives a change of its type in both directions.
CREATE TABLE k (id int PRIMARY KEY, v int);
= CREATE TABLE
CREATE TABLE r (k int REFERENCES k);
= CREATE TABLE
CREATE INDEX ON k (v, id DESC);
= CREATE INDEX
COMMENT ON CONSTRAINT k_pkey ON k IS 'kept';
= COMMENT
INSERT INTO k VALUES (1, 1);
= INSERT 0 1
INSERT INTO r VALUES (1);
= INSERT 0 1
ALTER TABLE k ALTER id TYPE numeric;
= ALTER TABLE
INSERT INTO k VALUES (1.0, 2);
! 23505
DELETE FROM k;
! 23503
ALTER TABLE k ALTER id TYPE bigint;
= ALTER TABLE
INSERT INTO r VALUES (2);
! 23503
SELECT indexdef FROM pg_indexes WHERE tablename = 'k';
: indexdef text
| CREATE UNIQUE INDEX k_pkey ON public.k USING btree (id)
| CREATE INDEX k_v_id_idx ON public.k USING btree (v, id DESC)
SELECT obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'k_pkey';
: obj_description text
| kept

-- A deferrable primary key.
CREATE TABLE d (id serial PRIMARY KEY DEFERRABLE, v text);
= CREATE TABLE
INSERT INTO d (v) VALUES ('a'), ('b');
= INSERT 0 2
UPDATE d SET id = id + 1;
= UPDATE 2
UPDATE d SET id = 5;
! 23505
BEGIN;
= BEGIN
SET CONSTRAINTS d_pkey DEFERRED;
= SET CONSTRAINTS
UPDATE d SET id = 5;
= UPDATE 2
COMMIT;
! 23505
SELECT v FROM d GROUP BY id;
! 42803
CREATE TABLE bad (d int REFERENCES d);
! 55000
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'd_pkey';
: pg_get_constraintdef text
| PRIMARY KEY (id) DEFERRABLE

-- NULLS NOT DISTINCT.
CREATE TABLE u (a int, b text, c int UNIQUE NULLS NOT DISTINCT, UNIQUE NULLS NOT DISTINCT (a, b), UNIQUE (a, b));
= CREATE TABLE
INSERT INTO u VALUES (1, NULL, NULL), (NULL, NULL, 1);
= INSERT 0 2
INSERT INTO u VALUES (1, NULL, 2);
! 23505
INSERT INTO u VALUES (2, NULL, NULL) ON CONFLICT (c) DO UPDATE SET a = 3 RETURNING *;
: a integer | b text | c integer
| 3 | NULL | NULL
= INSERT 0 1
CREATE UNIQUE INDEX ON u (b) NULLS NOT DISTINCT;
! 23505
CREATE TABLE v (c int REFERENCES u (c));
= CREATE TABLE
INSERT INTO v VALUES (NULL);
= INSERT 0 1
DELETE FROM u WHERE c IS NULL;
= DELETE 1
SELECT conname, pg_get_constraintdef(oid), pg_get_indexdef(conindid) FROM pg_constraint WHERE conrelid = 'u'::regclass;
: conname name | pg_get_constraintdef text | pg_get_indexdef text
| u_c_key | UNIQUE NULLS NOT DISTINCT (c) | CREATE UNIQUE INDEX u_c_key ON public.u USING btree (c) NULLS NOT DISTINCT
| u_a_b_key | UNIQUE NULLS NOT DISTINCT (a, b) | CREATE UNIQUE INDEX u_a_b_key ON public.u USING btree (a, b) NULLS NOT DISTINCT
| u_a_b_key1 | UNIQUE (a, b) | CREATE UNIQUE INDEX u_a_b_key1 ON public.u USING btree (a, b)

-- INCLUDE, methods and operator classes.
CREATE TABLE o (a int, b text, c json, d varchar(9), PRIMARY KEY (a) INCLUDE (b), UNIQUE (d) INCLUDE (c));
= CREATE TABLE
CREATE INDEX ON o (a int4_ops DESC NULLS LAST, d varchar_pattern_ops NULLS FIRST) INCLUDE (c, a);
= CREATE INDEX
CREATE INDEX ON o USING hash (b);
= CREATE INDEX
CREATE INDEX ON o USING brin (a);
= CREATE INDEX
CREATE INDEX ON o (a, a, d text_ops);
= CREATE INDEX
INSERT INTO o VALUES (1, repeat('x', 9000), '1', 'd');
= INSERT 0 1
INSERT INTO o VALUES (2, 'y', '2', 'd');
! 23505
SELECT a FROM o WHERE b = repeat('x', 9000);
: a integer
| 1
SELECT pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 2, true), indkey, indnatts, indnkeyatts, amname
  FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am m ON m.oid = relam WHERE indrelid = 'o'::regclass;
: pg_get_indexdef text | pg_get_indexdef text | indkey int2vector | indnatts smallint | indnkeyatts smallint | amname name
| CREATE UNIQUE INDEX o_pkey ON public.o USING btree (a) INCLUDE (b) | b | 1 2 | 2 | 1 | btree
| CREATE UNIQUE INDEX o_d_c_key ON public.o USING btree (d) INCLUDE (c) | c | 4 3 | 2 | 1 | btree
| CREATE INDEX o_a_d_c_a1_idx ON public.o USING btree (a DESC NULLS LAST, d varchar_pattern_ops NULLS FIRST) INCLUDE (c, a) | d | 1 4 3 1 | 4 | 2 | btree
| CREATE INDEX o_b_idx ON public.o USING hash (b) | "" | 2 | 1 | 1 | hash
| CREATE INDEX o_a_idx ON public.o USING brin (a) | "" | 1 | 1 | 1 | brin
| CREATE INDEX o_a_a1_d_idx ON public.o USING btree (a, a, d) | a | 1 1 4 | 3 | 3 | btree
SELECT conkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'o'::regclass;
: conkey smallint[] | pg_get_constraintdef text
| {1} | NOT NULL a
| {1} | PRIMARY KEY (a) INCLUDE (b)
| {4} | UNIQUE (d) INCLUDE (c)
ALTER TABLE o DROP c;
= ALTER TABLE
SELECT indexname FROM pg_indexes WHERE tablename = 'o';
: indexname name
| o_pkey
| o_b_idx
| o_a_idx
| o_a_a1_d_idx
CREATE UNIQUE INDEX ON o USING hash (a);
! 0A000
CREATE INDEX ON o USING hash (a, b);
! 0A000
CREATE INDEX ON o USING hash (a DESC);
! 0A000
CREATE INDEX ON o USING nothing (a);
! 42704
CREATE INDEX ON o (a text_ops);
! 42804
CREATE INDEX ON o (a no_ops);
! 42704
CREATE INDEX ON o (a) INCLUDE (z);
! 42703
