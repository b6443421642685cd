-- Stored settings and limits.
CREATE ROLE f_owner CONNECTION LIMIT 3 VALID UNTIL '2040-01-01';
= CREATE ROLE
CREATE ROLE f_reader;
= CREATE ROLE
CREATE ROLE f_heir;
= CREATE ROLE
ALTER ROLE f_owner SET search_path = app, "A b";
= ALTER ROLE
ALTER ROLE f_owner SET timezone TO 'Asia/Tokyo';
= ALTER ROLE
ALTER ROLE f_owner SET log_statement = 'all';
= ALTER ROLE
ALTER ROLE f_owner SET work_mem = 'much';
! 22023
ALTER ROLE f_owner SET no_such = 1;
! 42704
ALTER ROLE f_owner CONNECTION LIMIT -2;
! 22023
SELECT rolconnlimit, rolvaliduntil, rolconfig FROM pg_roles WHERE rolname = 'f_owner';
: rolconnlimit integer | rolvaliduntil timestamp with time zone | rolconfig text[]
| 3 | 2040-01-01 00:00:00+00 | {"search_path=app, \"A b\"",TimeZone=Asia/Tokyo,log_statement=all}
CREATE SCHEMA app AUTHORIZATION f_owner;
= CREATE SCHEMA
SELECT set_config('role', 'f_owner', false);
: set_config text
| f_owner
SHOW is_superuser;
: is_superuser text
| off
= SHOW
SET session_replication_role = replica;
! 42501
ALTER ROLE f_owner SET session_replication_role = replica;
! 42501
ALTER ROLE f_reader SET work_mem = 100;
! 42501
ALTER ROLE ALL SET work_mem = 100;
! 42501
ALTER ROLE f_owner PASSWORD 'a' VALID UNTIL 'infinity';
! 42501
ALTER ROLE f_owner RESET ALL;
= ALTER ROLE
ALTER ROLE f_owner SET work_mem FROM CURRENT;
= ALTER ROLE
SELECT setdatabase, setconfig FROM pg_db_role_setting WHERE pg_get_userbyid(setrole) = 'f_owner';
: setdatabase oid | setconfig text[]
| 0 | {log_statement=all,work_mem=4MB}

-- Default privileges apply to what their role creates afterwards.
CREATE TABLE app.early (id int);
= CREATE TABLE
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO f_reader;
= ALTER DEFAULT PRIVILEGES
ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT INSERT ON TABLES TO f_reader WITH GRANT OPTION;
= ALTER DEFAULT PRIVILEGES
ALTER DEFAULT PRIVILEGES FOR ROLE f_owner IN SCHEMA app GRANT USAGE ON SEQUENCES TO f_reader;
= ALTER DEFAULT PRIVILEGES
ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
= ALTER DEFAULT PRIVILEGES
ALTER DEFAULT PRIVILEGES REVOKE ALL ON TYPES FROM PUBLIC;
= ALTER DEFAULT PRIVILEGES
ALTER DEFAULT PRIVILEGES FOR ROLE f_reader GRANT SELECT ON TABLES TO f_owner;
! 42501
ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON TABLES TO f_reader;
! 0LP01
ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT USAGE ON SCHEMAS TO f_reader;
! 0LP01
ALTER DEFAULT PRIVILEGES IN SCHEMA nowhere GRANT SELECT ON TABLES TO f_reader;
! 3F000
SELECT pg_get_userbyid(defaclrole), defaclnamespace <> 0, defaclobjtype, defaclacl::text FROM pg_default_acl;
: pg_get_userbyid name | ?column? boolean | defaclobjtype "char" | defaclacl text
| f_owner | f | r | {f_owner=arwdDxtm/f_owner,f_reader=r/f_owner}
| f_owner | t | r | {f_reader=a*/f_owner}
| f_owner | t | S | {f_reader=U/f_owner}
| f_owner | f | f | {f_owner=X/f_owner}
| f_owner | f | T | {f_owner=U/f_owner}
CREATE TABLE app.late (id serial PRIMARY KEY, other serial);
= CREATE TABLE
CREATE VIEW app.v AS SELECT * FROM app.late;
= CREATE VIEW
CREATE SEQUENCE app.s;
= CREATE SEQUENCE
CREATE TYPE app.mood AS ENUM ('ok');
= CREATE TYPE
SELECT relname, pg_get_userbyid(relowner), relacl::text FROM pg_class WHERE relnamespace = 'app'::regnamespace AND relkind <> 'i';
: relname name | pg_get_userbyid name | relacl text
| early | f_owner | NULL
| late_id_seq | f_owner | {f_owner=rwU/f_owner,f_reader=U/f_owner}
| late_other_seq | f_owner | {f_owner=rwU/f_owner,f_reader=U/f_owner}
| late | f_owner | {f_owner=arwdDxtm/f_owner,f_reader=a*r/f_owner}
| v | f_owner | {f_owner=arwdDxtm/f_owner,f_reader=a*r/f_owner}
| s | f_owner | {f_owner=rwU/f_owner,f_reader=U/f_owner}
GRANT ALL ON SCHEMA app TO f_reader;
= GRANT
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA app TO f_reader;
= GRANT
GRANT SELECT ON ALL ROUTINES IN SCHEMA app TO f_reader;
! 0LP01
SET ROLE f_reader;
= SET
INSERT INTO app.late DEFAULT VALUES RETURNING *;
: id integer | other integer
| 1 | 1
= INSERT 0 1
SELECT * FROM app.early;
! 42501
CREATE TABLE app.own (m app.mood);
! 42501
DROP OWNED BY f_owner;
! 42501
REASSIGN OWNED BY f_owner TO f_reader;
! 42501
SET ROLE f_owner;
= SET
GRANT USAGE ON TYPE app.mood TO f_reader;
= GRANT
SELECT typacl::text FROM pg_type WHERE typname = 'mood';
: typacl text
| {f_owner=U/f_owner,f_reader=U/f_owner}
ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO PUBLIC;
= ALTER DEFAULT PRIVILEGES
SET ROLE f_reader;
= SET
CREATE TABLE app.own (m app.mood);
= CREATE TABLE
RESET ROLE;
= RESET

-- The way to remove a role.
DROP OWNED BY f_owner;
! 2BP01
DROP OWNED BY f_reader;
= DROP OWNED
DROP ROLE f_reader;
= DROP ROLE
SELECT pg_get_userbyid(defaclrole), defaclnamespace <> 0, defaclobjtype, defaclacl::text FROM pg_default_acl;
: pg_get_userbyid name | ?column? boolean | defaclobjtype "char" | defaclacl text
| f_owner | f | T | {f_owner=U/f_owner}
REASSIGN OWNED BY f_owner TO f_heir;
= REASSIGN OWNED
SELECT relname, pg_get_userbyid(relowner), relacl::text FROM pg_class WHERE relnamespace = 'app'::regnamespace AND relkind <> 'i';
: relname name | pg_get_userbyid name | relacl text
| early | f_heir | NULL
| late_id_seq | f_heir | {f_heir=rwU/f_heir}
| late_other_seq | f_heir | {f_heir=rwU/f_heir}
| late | f_heir | {f_heir=arwdDxtm/f_heir}
| v | f_heir | {f_heir=arwdDxtm/f_heir}
| s | f_heir | {f_heir=rwU/f_heir}
DROP ROLE f_owner;
! 2BP01
DROP OWNED BY f_owner, f_heir;
= DROP OWNED
DROP ROLE f_owner, f_heir;
= DROP ROLE
SELECT to_regnamespace('app');
: to_regnamespace regnamespace
| NULL
