-- The row type of a table as the type of a column, a field and a domain.
CREATE TYPE mood AS ENUM ('sad');
= CREATE TYPE
CREATE TABLE item (id int PRIMARY KEY, name varchar(5), price numeric(5, 2), mood mood);
= CREATE TABLE
CREATE TABLE history (n int PRIMARY KEY, old item, batch item[]);
= CREATE TABLE
CREATE TYPE change AS (before item, note text);
= CREATE TYPE
CREATE DOMAIN some_item AS item NOT NULL;
= CREATE DOMAIN
INSERT INTO item VALUES (1, 'pen', 1.5, 'sad');
= INSERT 0 1
INSERT INTO history SELECT 1, item, ARRAY[item] FROM item;
= INSERT 0 1
INSERT INTO history VALUES (2, '(2,ink,3,)', ARRAY[ROW(3, 'cap', 1, NULL)::item]);
= INSERT 0 1
INSERT INTO history VALUES (3, ROW(3, 'too long', 1, NULL));
! 22001
UPDATE history SET old.price = 9 WHERE n = 2;
= UPDATE 1
SELECT n, (old).*, batch[1].name, pg_typeof(old) FROM history ORDER BY old;
: n integer | id integer | name character varying | price numeric | mood mood | name character varying | pg_typeof regtype
| 1 | 1 | pen | 1.50 | sad | pen | item
| 2 | 2 | ink | 9.00 | NULL | cap | item
SELECT n FROM history JOIN item ON old = item;
: n integer
| 1
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'history'::regclass AND attnum > 0 ORDER BY attnum;
: format_type text
| integer
| item
| item[]
SELECT data_type::text, udt_schema::text, udt_name::text FROM information_schema.columns WHERE table_name = 'history' ORDER BY ordinal_position;
: data_type text | udt_schema text | udt_name text
| integer | pg_catalog | int4
| USER-DEFINED | public | item
| ARRAY | public | _item
ALTER TYPE mood ADD VALUE 'glad';
= ALTER TYPE
ALTER TABLE item ADD stock int, DROP price;
= ALTER TABLE
ALTER TABLE item RENAME name TO title;
= ALTER TABLE
ALTER TABLE item RENAME TO article;
= ALTER TABLE
SELECT old, batch, (old).title FROM history ORDER BY n;
: old article | batch article[] | title character varying
| (1,pen,sad,) | {"(1,pen,sad,)"} | pen
| (2,ink,,) | {"(3,cap,,)"} | ink
SELECT '("(1,a,glad,2)",b)'::change, ('(1,a,,2)'::some_item).stock;
: change change | stock integer
| ("(1,a,glad,2)",b) | 2
ALTER TABLE article ALTER stock TYPE bigint;
! 0A000
ALTER TABLE article ADD weight int DEFAULT 1;
! 0A000
ALTER TABLE article ADD part article;
! 42P16
ALTER TABLE article ADD past history[];
! 42P16
ALTER TABLE article ADD last change;
! 42P16
DROP TYPE mood CASCADE;
= DROP TYPE
SELECT to_json(old) FROM history ORDER BY n;
: to_json json
| {"id":1,"title":"pen","stock":null}
| {"id":2,"title":"ink","stock":null}
DROP TABLE article;
! 2BP01
DROP TABLE article CASCADE;
= DROP TABLE
SELECT *, '(b)'::change, to_regtype('some_item') FROM history ORDER BY n;
: n integer | change change | to_regtype regtype
| 1 | (b) | NULL
| 2 | (b) | NULL
-- A table that a query makes depends on the type too.
CREATE TABLE source (a int);
= CREATE TABLE
INSERT INTO source VALUES (1);
= INSERT 0 1
CREATE TABLE copied AS SELECT s::source AS whole FROM source s;
= SELECT 1
ALTER TABLE source ADD b int;
= ALTER TABLE
SELECT * FROM copied;
: whole source
| (1,)
DROP TABLE source;
! 2BP01
DROP TABLE source, copied;
= DROP TABLE
