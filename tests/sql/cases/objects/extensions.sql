-- Every database has plpgsql.
SELECT extname, extnamespace::regnamespace, extrelocatable, extversion, obj_description(oid, 'pg_extension') FROM pg_extension;
CREATE EXTENSION plpgsql;
CREATE EXTENSION IF NOT EXISTS plpgsql WITH SCHEMA pg_catalog;
COMMENT ON EXTENSION plpgsql IS 'PL/pgSQL procedural language';
SELECT lanispl FROM pg_language WHERE lanname = 'plpgsql';

-- Nothing of an extension is visible before it is installed.
SELECT uuid_nil();
SELECT public.gen_random_uuid();
SELECT 'a'::citext;
SELECT '{"a": 1}' ? 'a', to_regtype('hstore'), to_regproc('uuid_nil');
SELECT count(*) FROM pg_type WHERE typname IN ('hstore', '_hstore');
SELECT count(*) FROM pg_proc WHERE proname IN ('uuid_nil', 'hstore_in');
CREATE EXTENSION nothing;
CREATE EXTENSION hstore VERSION '0.1';
CREATE EXTENSION hstore SCHEMA nowhere;
CREATE EXTENSION hstore SCHEMA public SCHEMA public;
DROP EXTENSION hstore;
DROP EXTENSION IF EXISTS hstore;
BEGIN;
CREATE EXTENSION "uuid-ossp";
SELECT uuid_nil();
ROLLBACK;
SELECT uuid_nil();

-- Its names are in its schema.
CREATE SCHEMA ext;
CREATE EXTENSION "uuid-ossp" WITH SCHEMA ext VERSION '1.1' CASCADE;
CREATE EXTENSION "uuid-ossp";
CREATE EXTENSION IF NOT EXISTS "uuid-ossp";
CREATE EXTENSION hstore SCHEMA ext;
CREATE EXTENSION pgcrypto;
SELECT uuid_nil();
SELECT pg_catalog.uuid_nil();
SELECT ext.uuid_nil(), 'a=>1'::ext.hstore OPERATOR(ext.->) 'a', public.gen_random_uuid() IS NULL;
SELECT name, default_version, installed_version FROM pg_available_extensions WHERE name IN ('hstore', 'citext');
SELECT * FROM pg_available_extension_versions WHERE installed;
SELECT typname, typnamespace::regnamespace, format_type(oid, NULL) FROM pg_type WHERE typname IN ('hstore', '_hstore');
SELECT oid::regproc, pronamespace::regnamespace, pg_function_is_visible(oid) FROM pg_proc WHERE proname IN ('uuid_nil', 'crypt');
SELECT extname, deptype FROM pg_depend JOIN pg_extension e ON e.oid = refobjid WHERE objid = 'ext.uuid_nil'::regproc;
CREATE TYPE ext.hstore AS ENUM ();
CREATE TABLE pgcrypto (a int);
ALTER EXTENSION hstore UPDATE;
COMMENT ON EXTENSION hstore IS 'pairs';
SELECT extname, obj_description(oid) FROM pg_extension;

-- Stored expressions keep their meaning under another search path, and when the extension moves.
SET search_path = public, ext;
CREATE TABLE t (id uuid DEFAULT uuid_generate_v4(), tags hstore DEFAULT 'a=>1', name text CHECK (digest(name, 'md5') <> digest('x', 'md5')));
CREATE INDEX t_digest ON t (digest(name, 'sha1'));
CREATE VIEW v AS SELECT akeys(tags || 'b=>2'::hstore) AS keys FROM t;
RESET search_path;
INSERT INTO t (name) VALUES ('a');
INSERT INTO t (name) VALUES ('x');
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef;
DROP SCHEMA ext;
ALTER EXTENSION hstore SET SCHEMA public;
ALTER SCHEMA ext RENAME TO other;
INSERT INTO t (name) VALUES ('b');
SELECT column_default, data_type, udt_schema, udt_name FROM information_schema.columns WHERE table_name = 't';
SELECT * FROM v;

-- What uses an extension depends on it.
DROP EXTENSION hstore;
DROP EXTENSION pgcrypto;
DROP EXTENSION "uuid-ossp";
DROP EXTENSION hstore, pgcrypto CASCADE;
DROP SCHEMA other CASCADE;
INSERT INTO t (name) VALUES ('x') RETURNING *;
SELECT to_regclass('v'), to_regclass('t_digest'), count(*) FROM pg_extension;
