-- Creating, changing and dropping routines, and what depends on them.
CREATE FUNCTION tax(price int, rate int DEFAULT 10) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT price * rate / 100';
= CREATE FUNCTION
CREATE FUNCTION tax(int, int) RETURNS int RETURN 1;
! 42723
CREATE OR REPLACE FUNCTION tax(price int, rate int DEFAULT 10) RETURNS bigint RETURN 1;
! 42P13
CREATE OR REPLACE FUNCTION tax(cost int, rate int DEFAULT 10) RETURNS int RETURN 1;
! 42P13
CREATE OR REPLACE FUNCTION tax(price int, rate int) RETURNS int RETURN 1;
! 42P13
CREATE FUNCTION bad(a int, a int) RETURNS int RETURN 1;
! 42P13
CREATE FUNCTION bad(a int = 1, b int) RETURNS int RETURN 1;
! 42P13
CREATE FUNCTION bad(int) RETURNS anyelement LANGUAGE sql AS 'SELECT 1';
! 42P13
CREATE FUNCTION bad() RETURNS int LANGUAGE sql AS 'SELECT now()';
! 42P13
CREATE FUNCTION bad() RETURNS int LANGUAGE sql AS 'SELECT $1';
! 42P02
CREATE FUNCTION bad() RETURNS int LANGUAGE sql AS 'SELECT id FROM later';
! 42P01
CREATE FUNCTION bad() RETURNS int LANGUAGE cobol AS '';
! 42704
SET check_function_bodies = off;
= SET
CREATE FUNCTION early() RETURNS int LANGUAGE sql AS 'SELECT id FROM later';
= CREATE FUNCTION
RESET check_function_bodies;
= RESET
CREATE FUNCTION tidy(t text) RETURNS text IMMUTABLE STRICT LANGUAGE plpgsql AS 'BEGIN RETURN lower(trim(t)); END';
= CREATE FUNCTION
CREATE FUNCTION is_short(t text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN length(tidy(t)) < 5; END';
= CREATE FUNCTION
CREATE SEQUENCE q;
= CREATE SEQUENCE
CREATE FUNCTION next_id() RETURNS int LANGUAGE plpgsql AS $$BEGIN RETURN nextval('q') * 10; END$$;
= CREATE FUNCTION
CREATE DOMAIN code AS text DEFAULT tidy(' X ') CHECK (is_short(VALUE));
= CREATE DOMAIN
CREATE TABLE items (id int PRIMARY KEY DEFAULT next_id(), name text CHECK (is_short(name)), price int DEFAULT tax(1000), due int GENERATED ALWAYS AS (tax(price)) STORED, c code);
= CREATE TABLE
CREATE UNIQUE INDEX ON items (tidy(name));
= CREATE INDEX
CREATE INDEX ON items (is_short(name));
! 42P17
INSERT INTO items (name) VALUES (' Pen '), ('ink') RETURNING *;
: id integer | name text | price integer | due integer | c text
| 10 | " Pen " | 100 | 10 | x
| 20 | ink | 100 | 10 | x
= INSERT 0 2
INSERT INTO items (name) VALUES ('PEN');
! 23505
INSERT INTO items (name) VALUES ('PEN') ON CONFLICT (tidy(name)) DO NOTHING;
= INSERT 0 0
INSERT INTO items (name) VALUES ('pencil');
! 23514
SELECT 'pencil'::code;
! 23514
SELECT id FROM items WHERE tidy(name) = 'pen';
: id integer
| 10
ALTER TABLE items ADD COLUMN other int DEFAULT next_id();
= ALTER TABLE
CREATE VIEW taxes AS SELECT tax(price), count(*) FROM items GROUP BY tax(price);
= CREATE VIEW
CREATE SCHEMA s;
= CREATE SCHEMA
ALTER FUNCTION tax RENAME TO duty;
= ALTER FUNCTION
ALTER FUNCTION duty(int, int) SET SCHEMA s;
= ALTER FUNCTION
CREATE FUNCTION tax(int) RETURNS int RETURN -1;
= CREATE FUNCTION
INSERT INTO items (name) VALUES ('cap') RETURNING price, due;
: price integer | due integer
| 100 | 10
= INSERT 0 1
SELECT * FROM taxes;
: tax integer | count bigint
| 10 | 3
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef ORDER BY adnum;
: pg_get_expr text
| next_id()
| s.duty(1000)
| s.duty(price)
| next_id()
SELECT indexdef FROM pg_indexes WHERE tablename = 'items' ORDER BY 1;
: indexdef text
| CREATE UNIQUE INDEX items_pkey ON public.items USING btree (id)
| CREATE UNIQUE INDEX items_tidy_idx ON public.items USING btree (tidy(name))
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname IN ('items_name_check', 'code_check') ORDER BY 1;
: pg_get_constraintdef text
| CHECK (is_short(VALUE))
| CHECK (is_short(name))
-- A check follows its function, and leaves the stored rows alone.
CREATE OR REPLACE FUNCTION is_short(t text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN length(t) > 5; END';
= CREATE FUNCTION
INSERT INTO items (name, c) VALUES ('pencil', 'graphite');
= INSERT 0 1
INSERT INTO items (name, c) VALUES ('nib', 'graphite');
! 23514
DROP FUNCTION s.duty;
! 2BP01
DROP FUNCTION next_id();
! 2BP01
DROP FUNCTION is_short(text);
! 2BP01
DROP FUNCTION s.duty, next_id, is_short CASCADE;
= DROP FUNCTION
INSERT INTO items (id, name) VALUES (1, 'nib') RETURNING *;
: id integer | name text | price integer | c text | other integer
| 1 | nib | NULL | x | NULL
= INSERT 0 1
SELECT * FROM taxes;
! 42P01
-- The function of a check sees the writer's settings.
CREATE FUNCTION is_allowed(int) RETURNS bool STABLE LANGUAGE plpgsql AS $$BEGIN RETURN $1 <= current_setting('shop.most')::int; END$$;
= CREATE FUNCTION
CREATE TABLE orders (amount int CHECK (is_allowed(amount)));
= CREATE TABLE
SET shop.most = 1;
= SET
INSERT INTO orders VALUES (1);
= INSERT 0 1
INSERT INTO orders VALUES (2);
! 23514
-- Unquoted bodies and signatures have dependencies.
CREATE TABLE log (n int);
= CREATE TABLE
CREATE FUNCTION note(x int) RETURNS bigint BEGIN ATOMIC INSERT INTO log VALUES (CASE WHEN x > 0 THEN tax(x) END); SELECT sum(n) FROM log; END;
= CREATE FUNCTION
SET search_path = s;
= SET
SELECT public.note(1);
: note bigint
| -1
RESET search_path;
= RESET
DROP TABLE log;
! 2BP01
DROP FUNCTION tax;
! 2BP01
CREATE TYPE mood AS ENUM ('ok');
= CREATE TYPE
CREATE FUNCTION same(m mood DEFAULT 'ok') RETURNS mood LANGUAGE plpgsql AS 'BEGIN RETURN m; END';
= CREATE FUNCTION
ALTER TYPE mood ADD VALUE 'sad' BEFORE 'ok';
= ALTER TYPE
SELECT same()::text, same('sad') < 'ok';
: same text | ?column? boolean
| ok | t
DROP TYPE mood;
! 2BP01
DROP PROCEDURE same(mood);
! 42809
DROP FUNCTION IF EXISTS same(nothing), nothing;
= DROP FUNCTION
BEGIN;
= BEGIN
DROP TYPE mood CASCADE;
= DROP TYPE
SELECT to_regproc('same');
: to_regproc regproc
| NULL
ROLLBACK;
= ROLLBACK
-- The catalog.
CREATE FUNCTION s."Odd"(a int, VARIADIC b text[] DEFAULT NULL) RETURNS TABLE (x items, y varchar(3)) STABLE STRICT SECURITY DEFINER PARALLEL SAFE COST 5 ROWS 7 SET search_path = public, pg_temp LANGUAGE sql AS $$SELECT i, 'a' FROM items i$$;
= CREATE FUNCTION
CREATE PROCEDURE p(a int, INOUT b text DEFAULT 'x') LANGUAGE sql AS 'SELECT b';
= CREATE PROCEDURE
ALTER ROUTINE p SET work_mem = '8MB';
= ALTER ROUTINE
COMMENT ON PROCEDURE p(int, text) IS 'does little';
= COMMENT
SELECT pg_get_functiondef(oid), pg_get_function_identity_arguments(oid), oid::regprocedure, pg_function_is_visible(oid), obj_description(oid, 'pg_proc') FROM pg_proc WHERE proname IN ('Odd', 'p', 'same') ORDER BY proname;
: pg_get_functiondef text | pg_get_function_identity_arguments text | oid regprocedure | pg_function_is_visible boolean | obj_description text
| "CREATE OR REPLACE FUNCTION s.\"Odd\"(a integer, VARIADIC b text[] DEFAULT NULL::text[])\n RETURNS TABLE(x items, y character varying)\n LANGUAGE sql\n STABLE PARALLEL SAFE STRICT SECURITY DEFINER COST 5 ROWS 7\n SET search_path TO 'public', 'pg_temp'\nAS $function$SELECT i, 'a' FROM items i$function$\n" | a integer, VARIADIC b text[] | s."Odd"(integer,text[]) | f | NULL
| "CREATE OR REPLACE PROCEDURE public.p(IN a integer, INOUT b text DEFAULT 'x'::text)\n LANGUAGE sql\n SET work_mem TO '8MB'\nAS $procedure$SELECT b$procedure$\n" | IN a integer, INOUT b text | p(integer,text) | t | does little
| "CREATE OR REPLACE FUNCTION public.same(m mood DEFAULT 'ok'::mood)\n RETURNS mood\n LANGUAGE plpgsql\nAS $function$BEGIN RETURN m; END$function$\n" | m mood | same(mood) | t | NULL
SELECT prokind, provariadic, pronargs, pronargdefaults, prorettype::regtype, proargtypes, proargmodes, proargnames, proconfig, prosrc FROM pg_proc WHERE oid IN ('s."Odd"(int, text[])'::regprocedure, 'p'::regproc) ORDER BY proname;
: prokind "char" | provariadic oid | pronargs smallint | pronargdefaults smallint | prorettype regtype | proargtypes oidvector | proargmodes "char"[] | proargnames text[] | proconfig text[] | prosrc text
| f | 25 | 2 | 1 | record | 23 1009 | {i,v,t,t} | {a,b,x,y} | {"search_path=public, pg_temp"} | SELECT i, 'a' FROM items i
| p | 0 | 2 | 1 | record | 23 25 | {i,b} | {a,b} | {work_mem=8MB} | SELECT b
SELECT routine_name::text, routine_type::text, data_type::text, external_language::text FROM information_schema.routines WHERE routine_schema = 'public' ORDER BY 1;
: routine_name text | routine_type text | data_type text | external_language text
| early | FUNCTION | integer | SQL
| is_allowed | FUNCTION | boolean | PLPGSQL
| note | FUNCTION | bigint | SQL
| p | PROCEDURE | NULL | SQL
| same | FUNCTION | USER-DEFINED | PLPGSQL
| tax | FUNCTION | integer | SQL
| tidy | FUNCTION | text | PLPGSQL
SELECT parameter_name::text, parameter_mode::text, data_type::text FROM information_schema.parameters WHERE specific_schema = 's' ORDER BY ordinal_position;
: parameter_name text | parameter_mode text | data_type text
| a | IN | integer
| b | IN | ARRAY
| x | OUT | USER-DEFINED
| y | OUT | character varying
-- Privileges.
CREATE ROLE r_caller;
= CREATE ROLE
REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA public FROM PUBLIC;
= REVOKE
GRANT EXECUTE ON FUNCTION tidy(text) TO r_caller;
= GRANT
SET ROLE r_caller;
= SET
SELECT tidy('A'), has_function_privilege('tax(int)', 'EXECUTE'), has_function_privilege('p(int, text)', 'EXECUTE');
: tidy text | has_function_privilege boolean | has_function_privilege boolean
| a | f | t
SELECT tax(1);
! 42501
SELECT s."Odd"(1);
! 42501
DROP FUNCTION tidy;
! 42501
RESET ROLE;
= RESET
DROP ROLE r_caller;
! 2BP01
ALTER FUNCTION early OWNER TO r_caller;
= ALTER FUNCTION
DROP OWNED BY r_caller;
= DROP OWNED
DROP ROLE r_caller;
= DROP ROLE
SELECT to_regproc('early');
: to_regproc regproc
| NULL
-- A view follows the columns of the table whose rows a function returns.
CREATE TABLE staff AS SELECT 1 AS spare, 2 AS grade, 3 AS room;
= SELECT 1
CREATE FUNCTION all_staff() RETURNS SETOF staff LANGUAGE sql AS 'TABLE staff';
= CREATE FUNCTION
CREATE VIEW grades AS SELECT b, room FROM all_staff() s (a, b);
= CREATE VIEW
ALTER TABLE staff DROP grade;
! 2BP01
ALTER TABLE staff DROP spare;
= ALTER TABLE
ALTER TABLE staff RENAME room TO office;
= ALTER TABLE
TABLE grades;
: b integer | room integer
| 2 | 3
-- An index follows the schema and the types of its function.
CREATE SCHEMA kit;
= CREATE SCHEMA
CREATE TYPE tone AS ENUM ('low');
= CREATE TYPE
CREATE FUNCTION kit.initial(t tone) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN left(t::text, 1); END';
= CREATE FUNCTION
CREATE TABLE tones (t tone);
= CREATE TABLE
CREATE UNIQUE INDEX ON tones (kit.initial(t));
= CREATE INDEX
ALTER TYPE tone ADD VALUE 'loud' BEFORE 'low';
= ALTER TYPE
INSERT INTO tones VALUES ('loud'), ('low') ON CONFLICT (kit.initial(t)) DO NOTHING RETURNING t::text;
: t text
| loud
= INSERT 0 1
ALTER SCHEMA kit RENAME TO tools;
= ALTER SCHEMA
INSERT INTO tones VALUES ('low') ON CONFLICT (tools.initial(t)) DO NOTHING;
= INSERT 0 0
DROP FUNCTION IF EXISTS uuid_generate_v4;
= DROP FUNCTION
