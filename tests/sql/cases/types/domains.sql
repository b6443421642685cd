-- Domains in casts.
CREATE DOMAIN positive AS integer CHECK (VALUE > 0);
= CREATE DOMAIN
CREATE DOMAIN code varchar(4) DEFAULT 'none' NOT NULL CONSTRAINT lower_case CHECK (VALUE ~ '^[a-z]+$');
= CREATE DOMAIN
CREATE DOMAIN digit AS positive DEFAULT 7 CHECK (VALUE < 10);
= CREATE DOMAIN
CREATE DOMAIN pair AS int[] CHECK (cardinality(VALUE) = 2 AND VALUE[1] < VALUE[2]);
= CREATE DOMAIN
SELECT 1::positive, NULL::positive, 'abcdef'::code, 3::digit - 5, pg_typeof(3::digit), pg_typeof(3::digit + 1), pg_typeof(3::digit::int), ARRAY[1, 2]::pair;
: positive integer | positive integer | code character varying | ?column? integer | pg_typeof regtype | pg_typeof regtype | pg_typeof regtype | array integer[]
| 1 | NULL | abcd | -2 | digit | integer | integer | {1,2}
SELECT 0::digit;
! 23514
SELECT 10::digit;
! 23514
SELECT NULL::code;
! 23502
SELECT '{1,0}'::positive[];
! 23514
SELECT '{2,1}'::pair;
! 23514
SELECT CASE WHEN n > 0 THEN n::positive END FROM generate_series(0, 1) n;
: case integer
| NULL
| 1
@ ["0"]
SELECT $1::positive;
! 23514
PREPARE twice (positive) AS SELECT $1 * 2;
= PREPARE
EXECUTE twice (4);
: ?column? integer
| 8
EXECUTE twice (0);
! 23514
CREATE DOMAIN positive AS text;
! 42710
CREATE DOMAIN bad AS int CHECK (other > 0);
! 42703
CREATE DOMAIN bad AS int CHECK (VALUE);
! 42804
CREATE DOMAIN bad AS int DEFAULT 'x';
! 22P02
CREATE DOMAIN bad AS int NULL NOT NULL;
! 42601
CREATE DOMAIN bad AS record;
! 42804

-- In columns.
CREATE TABLE items (id positive PRIMARY KEY, code code, rank digit DEFAULT NULL, sizes positive[]);
= CREATE TABLE
INSERT INTO items (id) VALUES (1) RETURNING id, code, rank, pg_typeof(code), pg_typeof(sizes);
: id integer | code character varying | rank integer | pg_typeof regtype | pg_typeof regtype
| 1 | none | NULL | code | positive[]
= INSERT 0 1
INSERT INTO items VALUES (2, 'ab', 3, '{1,20}'), (3, DEFAULT, 9, NULL);
= INSERT 0 2
INSERT INTO items VALUES (0);
! 23514
INSERT INTO items VALUES (4, NULL);
! 23502
INSERT INTO items VALUES (4, 'abcde');
! 22001
INSERT INTO items SELECT 4, 'AB';
! 23514
UPDATE items SET rank = rank + 1;
! 23514
UPDATE items SET sizes = '{0}';
! 23514
INSERT INTO items VALUES (1) ON CONFLICT (id) DO UPDATE SET code = '1';
! 23514
ALTER TABLE items ADD level digit;
= ALTER TABLE
ALTER TABLE items ADD bad digit DEFAULT 10;
! 23514
ALTER DOMAIN digit SET DEFAULT 2 + 3;
= ALTER DOMAIN
INSERT INTO items VALUES (12);
= INSERT 0 1
ALTER TABLE items ALTER id TYPE digit;
! 23514
SELECT id, code, rank, sizes::text, level FROM items;
: id integer | code character varying | rank integer | sizes text | level integer
| 1 | none | NULL | NULL | 7
| 2 | ab | 3 | {1,20} | 7
| 3 | none | 9 | NULL | 7
| 12 | none | NULL | NULL | 5
CREATE TABLE copied AS SELECT id, coalesce(rank, 0) AS rank, CASE WHEN id > 1 THEN 0 ELSE id END AS mixed FROM items;
= SELECT 4
CREATE TABLE alike (LIKE items INCLUDING ALL);
= CREATE TABLE
CREATE VIEW codes AS SELECT code, 1::digit AS one FROM items;
= CREATE VIEW
INSERT INTO copied VALUES (0);
! 23514
SELECT table_name, column_name, data_type, udt_name, domain_name, is_nullable, character_maximum_length FROM information_schema.columns WHERE table_schema = 'public';
: table_name name | column_name name | data_type character varying | udt_name name | domain_name name | is_nullable character varying | character_maximum_length integer
| codes | one | USER-DEFINED | positive | digit | YES | NULL
| alike | sizes | ARRAY | _positive | NULL | YES | NULL
| alike | level | USER-DEFINED | positive | digit | YES | NULL
| items | id | integer | int4 | positive | NO | NULL
| items | rank | USER-DEFINED | positive | digit | YES | NULL
| items | sizes | ARRAY | _positive | NULL | YES | NULL
| items | level | USER-DEFINED | positive | digit | YES | NULL
| copied | id | integer | int4 | positive | YES | NULL
| copied | rank | integer | int4 | NULL | YES | NULL
| copied | mixed | integer | int4 | NULL | YES | NULL
| alike | id | integer | int4 | positive | NO | NULL
| alike | rank | USER-DEFINED | positive | digit | YES | NULL
| items | code | character varying | varchar | code | NO | 4
| codes | code | character varying | varchar | code | NO | 4
| alike | code | character varying | varchar | code | NO | 4
SELECT conname FROM pg_constraint WHERE conrelid IN ('items'::regclass, 'alike'::regclass);
: conname name
| items_id_not_null
| items_pkey
| items_id_not_null
| alike_pkey
ALTER TABLE copied ALTER id TYPE int;
= ALTER TABLE
INSERT INTO copied VALUES (0);
= INSERT 0 1
CREATE TABLE derived (a text, b code GENERATED ALWAYS AS (lower(a)) STORED);
= CREATE TABLE
INSERT INTO derived VALUES ('AB') RETURNING b, pg_typeof(coalesce(b, b));
: b character varying | pg_typeof regtype
| ab | code
= INSERT 0 1
INSERT INTO derived VALUES ('12');
! 23514

-- Changes.
ALTER DOMAIN digit SET NOT NULL;
! 23502
ALTER DOMAIN digit ADD CHECK (VALUE <> 9);
! 23514
ALTER DOMAIN digit ADD CONSTRAINT small CHECK (VALUE <> 9) NOT VALID;
= ALTER DOMAIN
UPDATE items SET code = 'z' WHERE rank = 9;
= UPDATE 1
UPDATE items SET rank = 9;
! 23514
SELECT conname, convalidated, replace(pg_get_constraintdef(oid), '(VALUE)::integer', 'VALUE') FROM pg_constraint WHERE contypid = 'digit'::regtype;
: conname name | convalidated boolean | replace text
| digit_check | t | CHECK ((VALUE < 10))
| small | f | CHECK ((VALUE <> 9)) NOT VALID
ALTER DOMAIN digit VALIDATE CONSTRAINT small;
! 23514
DELETE FROM items WHERE rank = 9;
= DELETE 1
ALTER DOMAIN digit VALIDATE CONSTRAINT small;
= ALTER DOMAIN
ALTER DOMAIN digit RENAME CONSTRAINT small TO no_nine;
= ALTER DOMAIN
ALTER DOMAIN digit DROP CONSTRAINT small;
! 42704
ALTER DOMAIN digit DROP CONSTRAINT no_nine;
= ALTER DOMAIN
UPDATE items SET rank = 9;
= UPDATE 3
BEGIN;
= BEGIN
ALTER DOMAIN code DROP NOT NULL;
= ALTER DOMAIN
UPDATE items SET code = NULL;
= UPDATE 3
ROLLBACK;
= ROLLBACK
UPDATE items SET code = NULL;
! 23502
ALTER DOMAIN positive RENAME TO counting;
= ALTER DOMAIN
COMMENT ON DOMAIN counting IS 'from one';
= COMMENT
COMMENT ON CONSTRAINT lower_case ON DOMAIN code IS 'letters';
= COMMENT
SELECT typname, typcategory, typlen, typnotnull, format_type(typbasetype, typtypmod), typinput, typoutput, obj_description(oid, 'pg_type') FROM pg_type WHERE typtype = 'd' AND typnamespace = 'public'::regnamespace;
: typname name | typcategory "char" | typlen smallint | typnotnull boolean | format_type text | typinput regproc | typoutput regproc | obj_description text
| code | S | -1 | t | character varying(4) | domain_in | varcharout | NULL
| pair | A | -1 | f | integer[] | domain_in | array_out | NULL
| digit | N | 4 | f | counting | domain_in | int4out | NULL
| counting | N | 4 | f | integer | domain_in | int4out | from one
SELECT domain_name, data_type, udt_name, character_maximum_length FROM information_schema.domains WHERE domain_schema = 'public';
: domain_name name | data_type character varying | udt_name name | character_maximum_length integer
| counting | integer | int4 | NULL
| pair | integer[] | _int4 | NULL
| code | character varying | varchar | 4
| digit | USER-DEFINED | counting | NULL
SELECT constraint_name, domain_name FROM information_schema.domain_constraints WHERE domain_schema = 'public';
: constraint_name name | domain_name name
| positive_check | counting
| code_not_null | code
| lower_case | code
| digit_check | digit
| pair_check | pair
CREATE DOMAIN past AS date;
= CREATE DOMAIN
CREATE TABLE births (day past);
= CREATE TABLE
INSERT INTO births VALUES ('9000-01-01');
= INSERT 0 1
ALTER DOMAIN past ADD CHECK (VALUE < current_date);
! 23514

-- Dependencies.
CREATE TYPE mood AS ENUM ('sad', 'fine');
= CREATE TYPE
CREATE DOMAIN good AS mood CHECK (VALUE::mood > 'sad'::mood);
= CREATE DOMAIN
CREATE TABLE days (how good);
= CREATE TABLE
ALTER TYPE mood ADD VALUE 'glad';
= ALTER TYPE
ALTER TYPE mood RENAME TO feeling;
= ALTER TYPE
INSERT INTO days VALUES ('glad') RETURNING how::text;
: how text
| glad
= INSERT 0 1
INSERT INTO days VALUES ('sad');
! 23514
DROP DOMAIN feeling;
! 42809
ALTER TYPE good ADD VALUE 'x';
! 42809
DROP TABLE days;
= DROP TABLE
DROP TYPE feeling;
! 2BP01
DROP TYPE feeling CASCADE;
= DROP TYPE
DROP DOMAIN good;
! 42704
DROP DOMAIN digit;
! 2BP01
DROP DOMAIN counting CASCADE;
= DROP DOMAIN
SELECT * FROM items;
: code character varying
| none
| ab
| none
SELECT * FROM codes;
! 42P01
