CREATE TABLE items (id serial PRIMARY KEY, name text, price int DEFAULT 5);
= CREATE TABLE
CREATE VIEW cheap AS SELECT name AS label, price, id AS key, price * 2 AS pair FROM items WHERE price < 10 ORDER BY name;
= CREATE VIEW
INSERT INTO cheap VALUES ('pen', 2), ('lamp', 40), ('cup', DEFAULT) RETURNING *;
: label text | price integer | key integer | pair integer
| pen | 2 | 1 | 4
| lamp | 40 | 2 | 80
| cup | 5 | 3 | 10
= INSERT 0 3
UPDATE cheap c SET price = pair + 1 WHERE c.pair < 100 RETURNING *, (SELECT pair);
: label text | price integer | key integer | pair integer | pair integer
| pen | 5 | 1 | 10 | 10
| cup | 11 | 3 | 22 | 22
= UPDATE 2
INSERT INTO cheap (key, price) VALUES (1, 1) ON CONFLICT (key) DO UPDATE SET price = excluded.pair + cheap.price RETURNING *;
: label text | price integer | key integer | pair integer
| pen | 7 | 1 | 14
= INSERT 0 1
DELETE FROM cheap USING (VALUES (1), (2)) v (k) WHERE key = k RETURNING label;
: label text
| pen
= DELETE 1
TABLE items;
: id integer | name text | price integer
| 2 | lamp | 40
| 3 | cup | 11
UPDATE cheap SET pair = 1;
! 0A000
UPDATE cheap SET name = 'x';
! 42703
CREATE VIEW total AS SELECT sum(price) FROM items;
= CREATE VIEW
CREATE VIEW pairs AS SELECT a.id FROM items a, items b;
= CREATE VIEW
CREATE VIEW few AS SELECT * FROM items LIMIT 1;
= CREATE VIEW
DELETE FROM total;
! 55000
UPDATE pairs SET id = 1;
! 55000
INSERT INTO few VALUES (9);
! 55000
CREATE VIEW wrong AS SELECT DISTINCT id FROM items WITH CHECK OPTION;
! 0A000

CREATE VIEW own AS SELECT * FROM cheap WHERE pair > 2 WITH LOCAL CHECK OPTION;
= CREATE VIEW
CREATE VIEW every AS SELECT * FROM own WITH CHECK OPTION;
= CREATE VIEW
CREATE VIEW above AS SELECT * FROM own WHERE false;
= CREATE VIEW
INSERT INTO own VALUES ('low', 1, 10);
! 44000
INSERT INTO own SELECT 'unknown', NULL, 10;
! 44000
INSERT INTO own VALUES ('high', 50, 10);
= INSERT 0 1
INSERT INTO every VALUES ('high', 50, 11);
! 44000
INSERT INTO above VALUES ('low', 1, 11);
! 44000
INSERT INTO above VALUES ('fine', 3, 11);
= INSERT 0 1
UPDATE every SET price = 10;
! 44000
UPDATE every SET price = 9;
= UPDATE 1
SELECT table_name::text, check_option::text, is_updatable::text, is_insertable_into::text FROM information_schema.views WHERE table_schema = 'public';
: table_name text | check_option text | is_updatable text | is_insertable_into text
| cheap | NONE | YES | YES
| total | NONE | NO | NO
| pairs | NONE | NO | NO
| few | NONE | NO | NO
| own | LOCAL | YES | YES
| every | CASCADED | YES | YES
| above | NONE | YES | YES
SELECT column_name::text, is_updatable::text FROM information_schema.columns WHERE table_name = 'cheap';
: column_name text | is_updatable text
| price | YES
| key | YES
| pair | NO
| label | YES
SELECT relname, reloptions FROM pg_class WHERE relname IN ('own', 'every', 'above');
: relname name | reloptions text[]
| own | {check_option=local}
| every | {check_option=cascaded}
| above | NULL
ALTER TABLE items RENAME price TO cost;
= ALTER TABLE
DELETE FROM every RETURNING *;
: label text | price integer | key integer | pair integer
| fine | 9 | 11 | 18
= DELETE 1

-- A generated column is computed before the check.
CREATE TABLE lists (id int PRIMARY KEY, a int[], size int GENERATED ALWAYS AS (cardinality(a)) STORED);
= CREATE TABLE
CREATE VIEW short AS SELECT * FROM lists WHERE size < 3 WITH CHECK OPTION;
= CREATE VIEW
WITH new AS (INSERT INTO short VALUES (1, '{1}') ON CONFLICT (id) DO NOTHING RETURNING size) SELECT * FROM new;
: size integer
| 1
UPDATE short SET a[2] = 2 RETURNING *;
: id integer | a integer[] | size integer
| 1 | {1,2} | 2
= UPDATE 1
UPDATE short SET a[3] = 3;
! 44000

-- ON CONFLICT finds a partial index on an expression by the view's names.
CREATE TABLE logins (mail text, is_live boolean, uses int);
= CREATE TABLE
CREATE UNIQUE INDEX ON logins (lower(mail)) WHERE is_live;
= CREATE INDEX
CREATE VIEW members AS SELECT mail AS address, is_live AS is_active, uses FROM logins;
= CREATE VIEW
INSERT INTO members VALUES ('Ann', true, 1);
= INSERT 0 1
INSERT INTO members VALUES ('ANN', true, 2) ON CONFLICT (lower(address)) WHERE is_active DO UPDATE SET uses = excluded.uses RETURNING *;
: address text | is_active boolean | uses integer
| Ann | t | 2
= INSERT 0 1
INSERT INTO members VALUES ('ANN', true, 2) ON CONFLICT (lower(mail)) WHERE is_active DO NOTHING;
! 42703
-- A view's default for a generated column stops only an insert.
CREATE TABLE doubled (a int, b int GENERATED ALWAYS AS (a * 2) STORED);
= CREATE TABLE
CREATE VIEW doubled_view AS TABLE doubled;
= CREATE VIEW
ALTER VIEW doubled_view ALTER b SET DEFAULT 1;
= ALTER VIEW
INSERT INTO doubled VALUES (1), (2);
= INSERT 0 2
INSERT INTO doubled_view VALUES (3);
! 428C9
UPDATE doubled_view SET a = 5 WHERE a = 1 RETURNING *;
: a integer | b integer
| 5 | 10
= UPDATE 1
DELETE FROM doubled_view WHERE a = 2 RETURNING *;
: a integer | b integer
| 2 | 4
= DELETE 1
