-- Every database has plpgsql.
SELECT extname, extnamespace::regnamespace, extrelocatable, extversion, obj_description(oid, 'pg_extension') FROM pg_extension;
: extname name | extnamespace regnamespace | extrelocatable boolean | extversion text | obj_description text
| plpgsql | pg_catalog | f | 1.0 | PL/pgSQL procedural language
CREATE EXTENSION plpgsql;
! 42710
CREATE EXTENSION IF NOT EXISTS plpgsql WITH SCHEMA pg_catalog;
= CREATE EXTENSION
COMMENT ON EXTENSION plpgsql IS 'PL/pgSQL procedural language';
= COMMENT
SELECT lanispl FROM pg_language WHERE lanname = 'plpgsql';
: lanispl boolean
| t

-- Nothing of an extension is visible before it is installed.
SELECT uuid_nil();
! 42883
SELECT public.gen_random_uuid();
! 42883
SELECT 'a'::citext;
! 42704
SELECT '{"a": 1}' ? 'a', to_regtype('hstore'), to_regproc('uuid_nil');
: ?column? boolean | to_regtype regtype | to_regproc regproc
| t | NULL | NULL
SELECT count(*) FROM pg_type WHERE typname IN ('hstore', '_hstore');
: count bigint
| 0
SELECT count(*) FROM pg_proc WHERE proname IN ('uuid_nil', 'hstore_in');
: count bigint
| 0
CREATE EXTENSION nothing;
! 0A000
CREATE EXTENSION hstore VERSION '0.1';
! 22023
CREATE EXTENSION hstore SCHEMA nowhere;
! 3F000
CREATE EXTENSION hstore SCHEMA public SCHEMA public;
! 42601
DROP EXTENSION hstore;
! 42704
DROP EXTENSION IF EXISTS hstore;
= DROP EXTENSION
BEGIN;
= BEGIN
CREATE EXTENSION "uuid-ossp";
= CREATE EXTENSION
SELECT uuid_nil();
: uuid_nil uuid
| 00000000-0000-0000-0000-000000000000
ROLLBACK;
= ROLLBACK
SELECT uuid_nil();
! 42883

-- Its names are in its schema.
CREATE SCHEMA ext;
= CREATE SCHEMA
CREATE EXTENSION "uuid-ossp" WITH SCHEMA ext VERSION '1.1' CASCADE;
= CREATE EXTENSION
CREATE EXTENSION "uuid-ossp";
! 42710
CREATE EXTENSION IF NOT EXISTS "uuid-ossp";
= CREATE EXTENSION
CREATE EXTENSION hstore SCHEMA ext;
= CREATE EXTENSION
CREATE EXTENSION pgcrypto;
= CREATE EXTENSION
SELECT uuid_nil();
! 42883
SELECT pg_catalog.uuid_nil();
! 42883
SELECT ext.uuid_nil(), 'a=>1'::ext.hstore OPERATOR(ext.->) 'a', public.gen_random_uuid() IS NULL;
: uuid_nil uuid | ?column? text | ?column? boolean
| 00000000-0000-0000-0000-000000000000 | 1 | f
SELECT name, default_version, installed_version FROM pg_available_extensions WHERE name IN ('hstore', 'citext');
: name name | default_version text | installed_version text
| hstore | 1.8 | 1.8
| citext | 1.8 | NULL
SELECT * FROM pg_available_extension_versions WHERE installed;
: name name | version text | installed boolean | superuser boolean | trusted boolean | relocatable boolean | schema name | requires name[] | comment text
| uuid-ossp | 1.1 | t | t | t | t | NULL | NULL | generate universally unique identifiers (UUIDs)
| hstore | 1.8 | t | t | t | t | NULL | NULL | data type for storing sets of (key, value) pairs
| pgcrypto | 1.4 | t | t | t | t | NULL | NULL | cryptographic functions
| plpgsql | 1.0 | t | t | t | f | pg_catalog | NULL | PL/pgSQL procedural language
SELECT typname, typnamespace::regnamespace, format_type(oid, NULL) FROM pg_type WHERE typname IN ('hstore', '_hstore');
: typname name | typnamespace regnamespace | format_type text
| hstore | ext | ext.hstore
| _hstore | ext | ext.hstore[]
SELECT oid::regproc, pronamespace::regnamespace, pg_function_is_visible(oid) FROM pg_proc WHERE proname IN ('uuid_nil', 'crypt');
: oid regproc | pronamespace regnamespace | pg_function_is_visible boolean
| ext.uuid_nil | ext | f
| crypt | public | t
SELECT extname, deptype FROM pg_depend JOIN pg_extension e ON e.oid = refobjid WHERE objid = 'ext.uuid_nil'::regproc;
: extname name | deptype "char"
| uuid-ossp | e
CREATE TYPE ext.hstore AS ENUM ();
! 42710
CREATE TABLE pgcrypto (a int);
= CREATE TABLE
ALTER EXTENSION hstore UPDATE;
= ALTER EXTENSION
COMMENT ON EXTENSION hstore IS 'pairs';
= COMMENT
SELECT extname, obj_description(oid) FROM pg_extension;
: extname name | obj_description text
| plpgsql | PL/pgSQL procedural language
| uuid-ossp | generate universally unique identifiers (UUIDs)
| hstore | pairs
| pgcrypto | cryptographic functions

-- Stored expressions keep their meaning under another search path, and when the extension moves.
SET search_path = public, ext;
= SET
CREATE TABLE t (id uuid DEFAULT uuid_generate_v4(), tags hstore DEFAULT 'a=>1', name text CHECK (digest(name, 'md5') <> digest('x', 'md5')));
= CREATE TABLE
CREATE INDEX t_digest ON t (digest(name, 'sha1'));
= CREATE INDEX
CREATE VIEW v AS SELECT akeys(tags || 'b=>2'::hstore) AS keys FROM t;
= CREATE VIEW
RESET search_path;
= RESET
INSERT INTO t (name) VALUES ('a');
= INSERT 0 1
INSERT INTO t (name) VALUES ('x');
! 23514
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef;
: pg_get_expr text
| ext.uuid_generate_v4()
| '"a"=>"1"'::ext.hstore
DROP SCHEMA ext;
! 2BP01
ALTER EXTENSION hstore SET SCHEMA public;
= ALTER EXTENSION
ALTER SCHEMA ext RENAME TO other;
= ALTER SCHEMA
INSERT INTO t (name) VALUES ('b');
= INSERT 0 1
SELECT column_default, data_type, udt_schema, udt_name FROM information_schema.columns WHERE table_name = 't';
: column_default character varying | data_type character varying | udt_schema name | udt_name name
| other.uuid_generate_v4() | uuid | pg_catalog | uuid
| '"a"=>"1"'::hstore | USER-DEFINED | public | hstore
| NULL | text | pg_catalog | text
SELECT * FROM v;
: keys text[]
| {a,b}
| {a,b}

-- What uses an extension depends on it.
DROP EXTENSION hstore;
! 2BP01
DROP EXTENSION pgcrypto;
! 2BP01
DROP EXTENSION "uuid-ossp";
! 2BP01
DROP EXTENSION hstore, pgcrypto CASCADE;
= DROP EXTENSION
DROP SCHEMA other CASCADE;
= DROP SCHEMA
INSERT INTO t (name) VALUES ('x') RETURNING *;
: id uuid | name text
| NULL | x
= INSERT 0 1
SELECT to_regclass('v'), to_regclass('t_digest'), count(*) FROM pg_extension;
: to_regclass regclass | to_regclass regclass | count bigint
| NULL | NULL | 1
CREATE EXTENSION citext;
= CREATE EXTENSION
CREATE EXTENSION pgcrypto;
= CREATE EXTENSION
CREATE DOMAIN email AS citext CHECK (VALUE ~ '^[a-z]+@');
= CREATE DOMAIN
CREATE TABLE u (e email, name text, hash bytea GENERATED ALWAYS AS (digest(name, 'md5')) STORED);
= CREATE TABLE
INSERT INTO u VALUES ('ANN@x', 'a') RETURNING e = 'ann@X'::citext, hash;
: ?column? boolean | hash bytea
| t | \x0cc175b9c0f1b6a831c399e269772661
= INSERT 0 1
DROP EXTENSION citext;
! 2BP01
DROP EXTENSION citext, pgcrypto CASCADE;
= DROP EXTENSION
SELECT *, to_regtype('email') FROM u;
: name text | to_regtype regtype
| a | NULL
