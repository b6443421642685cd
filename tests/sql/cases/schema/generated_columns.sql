CREATE TABLE t (
  total numeric(6, 1) GENERATED ALWAYS AS (price * count) STORED NOT NULL CHECK (total < 1000),
  id serial PRIMARY KEY,
  price numeric,
  count int DEFAULT 1,
  name text,
  slug varchar(5) GENERATED ALWAYS AS (lower(name)) STORED UNIQUE,
  twice int GENERATED ALWAYS AS (id * 2) STORED);
INSERT INTO t (price, name) VALUES (1.25, 'Ab'), (2, NULL) RETURNING *;
INSERT INTO t VALUES (DEFAULT, 10, 3, 3, 'C', DEFAULT);
INSERT INTO t (id, price) SELECT g, g FROM generate_series(11, 12) g;
UPDATE t SET count = 4, id = 5 WHERE id = 1 RETURNING *;
UPDATE t SET total = DEFAULT WHERE id = 2 RETURNING total;
INSERT INTO t (id, price, name) VALUES (20, 7, 'AB') ON CONFLICT (slug) DO UPDATE SET price = excluded.total RETURNING *;
SELECT * FROM t ORDER BY id;

-- They take no values, and their constraints hold.
INSERT INTO t (total, price) VALUES (1, 1);
INSERT INTO t (total, price) OVERRIDING SYSTEM VALUE VALUES (1, 1);
UPDATE t SET slug = 'x';
INSERT INTO t (id) VALUES (30);
UPDATE t SET price = NULL;
UPDATE t SET price = 1000;
UPDATE t SET price = 1e9;
UPDATE t SET name = 'c' WHERE id = 2;
UPDATE t SET name = 'too long' WHERE id = 2;

SELECT attname, attgenerated, atthasdef FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0;
ALTER TABLE t RENAME name TO title;
SELECT column_name, column_default, is_generated, generation_expression FROM information_schema.columns
  WHERE table_name = 't' AND column_name IN ('count', 'slug', 'twice');

-- Changes of the table.
ALTER TABLE t ADD doc jsonb GENERATED ALWAYS AS (('[' || count::text || ']')::jsonb) STORED NOT NULL;
ALTER TABLE t ALTER total TYPE numeric(7, 2);
ALTER TABLE t ALTER price TYPE int;
ALTER TABLE t ALTER twice SET DEFAULT 1;
ALTER TABLE t ALTER twice DROP EXPRESSION;
ALTER TABLE t ALTER twice DROP EXPRESSION;
ALTER TABLE t ALTER twice DROP EXPRESSION IF EXISTS;
UPDATE t SET twice = 0, price = 1.25 WHERE id = 2;
ALTER TABLE t DROP title;
ALTER TABLE t DROP title CASCADE;
SELECT * FROM t ORDER BY id;

-- As a key, and after the action of a foreign key.
CREATE TABLE c (t int REFERENCES t ON UPDATE CASCADE ON DELETE SET NULL, k int GENERATED ALWAYS AS (coalesce(-t, 0)) STORED PRIMARY KEY);
CREATE TABLE g (k int REFERENCES c ON UPDATE CASCADE);
INSERT INTO c VALUES (11), (12);
INSERT INTO g VALUES (-11), (-12);
UPDATE t SET id = 13 WHERE id = 11;
DELETE FROM t WHERE id = 12;
SELECT * FROM c JOIN g USING (k);

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (b) STORED);
CREATE TABLE bad (a int GENERATED ALWAYS AS (b) STORED, b int GENERATED ALWAYS AS (1) STORED);
CREATE TABLE bad (a float8 GENERATED ALWAYS AS (random()) STORED);
CREATE TABLE bad (a int GENERATED ALWAYS AS (z) STORED);
CREATE TABLE bad (a int GENERATED ALWAYS AS (true) STORED);
CREATE TABLE bad (a int GENERATED ALWAYS AS ((SELECT 1)) STORED);
CREATE TABLE bad (a int GENERATED ALWAYS AS (1));
CREATE TABLE bad (a int DEFAULT 1 GENERATED ALWAYS AS (1) STORED);
CREATE TABLE bad (a int GENERATED ALWAYS AS (1) STORED REFERENCES t ON DELETE SET NULL);
