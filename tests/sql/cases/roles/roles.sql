-- Roles, their attributes and their memberships. Roles outlive a database, so the names are unique to this file.
CREATE ROLE r_staff;
= CREATE ROLE
CREATE USER r_ann PASSWORD 'secret' IN ROLE r_staff;
= CREATE ROLE
CREATE ROLE r_bob WITH LOGIN NOINHERIT CREATEDB NOREPLICATION NOBYPASSRLS CONNECTION LIMIT -1;
= CREATE ROLE
CREATE ROLE r_boss CREATEROLE;
= CREATE ROLE
CREATE ROLE r_root SUPERUSER;
= CREATE ROLE
CREATE ROLE r_team ROLE r_staff ADMIN r_bob;
= CREATE ROLE
SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolconnlimit, rolpassword,
  rolvaliduntil, rolbypassrls, rolconfig FROM pg_roles WHERE rolname ~ '^r_';
: rolname name | rolsuper boolean | rolinherit boolean | rolcreaterole boolean | rolcreatedb boolean | rolcanlogin boolean | rolreplication boolean | rolconnlimit integer | rolpassword text | rolvaliduntil timestamp with time zone | rolbypassrls boolean | rolconfig text[]
| r_staff | f | t | f | f | f | f | -1 | ******** | NULL | f | NULL
| r_ann | f | t | f | f | t | f | -1 | ******** | NULL | f | NULL
| r_bob | f | f | f | t | t | f | -1 | ******** | NULL | f | NULL
| r_boss | f | t | t | f | f | f | -1 | ******** | NULL | f | NULL
| r_root | t | t | f | f | f | f | -1 | ******** | NULL | f | NULL
| r_team | f | t | f | f | f | f | -1 | ******** | NULL | f | NULL
SELECT usename, usecreatedb, usesuper, passwd FROM pg_user WHERE usename ~ '^r_';
: usename name | usecreatedb boolean | usesuper boolean | passwd text
| r_ann | f | f | ********
| r_bob | t | f | ********
SELECT rolname, rolpassword IS NULL FROM pg_authid WHERE rolname IN ('r_ann', 'r_bob');
: rolname name | ?column? boolean
| r_ann | f
| r_bob | t
SELECT pg_get_userbyid(roleid), pg_get_userbyid(member), admin_option FROM pg_auth_members WHERE pg_get_userbyid(member) ~ '^r_';
: pg_get_userbyid name | pg_get_userbyid name | admin_option boolean
| r_staff | r_ann | f
| r_team | r_bob | t
| r_team | r_staff | f
SELECT pg_has_role('r_ann', 'r_team', 'usage'), pg_has_role('r_bob', 'r_team', 'usage'), pg_has_role('r_bob', 'r_team', 'MEMBER'),
  pg_has_role('r_bob', 'r_team', 'member with admin option'), pg_has_role('r_ann', 'r_team', 'member with admin option');
: pg_has_role boolean | pg_has_role boolean | pg_has_role boolean | pg_has_role boolean | pg_has_role boolean
| t | f | t | t | f
SELECT pg_has_role('r_none', 'member');
! 42704
SELECT pg_has_role('r_ann', 'select');
! 22023
CREATE ROLE r_ann;
! 42710
CREATE ROLE public;
! 42939
CREATE ROLE pg_mine;
! 42939
CREATE ROLE r_twice LOGIN NOLOGIN;
! 42601
CREATE ROLE r_odd FLYING;
! 42601
CREATE ROLE r_odd IN ROLE r_none;
! 42704
ALTER ROLE r_none LOGIN;
! 42704
DROP ROLE r_none;
! 42704
DROP ROLE IF EXISTS r_none;
= DROP ROLE
GRANT r_ann TO r_team;
! 0LP01
GRANT r_ann TO r_ann;
! 0LP01
GRANT r_staff TO PUBLIC;
! 42704
ALTER USER r_ann PASSWORD NULL;
= ALTER ROLE
ALTER ROLE r_bob ENCRYPTED PASSWORD '';
= ALTER ROLE
SELECT count(rolpassword) FROM pg_authid WHERE rolname ~ '^r_';
: count bigint
| 0
COMMENT ON ROLE r_ann IS 'the first';
= COMMENT
SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = 'r_ann';
: shobj_description text
| the first

-- A role is a part of its transaction, and so is SET ROLE.
BEGIN;
= BEGIN
CREATE ROLE r_brief;
= CREATE ROLE
SET ROLE r_brief;
= SET
SELECT current_user;
: current_user name
| r_brief
ROLLBACK;
= ROLLBACK
SHOW role;
: role text
| none
= SHOW
SET ROLE r_brief;
! 22023
BEGIN;
= BEGIN
SET LOCAL ROLE r_ann;
= SET
SELECT current_user, current_role, user;
: current_user name | current_role name | user name
| r_ann | r_ann | r_ann
COMMIT;
= COMMIT
SHOW role;
: role text
| none
= SHOW

SET SESSION AUTHORIZATION r_ann;
= SET
SET ROLE r_team;
= SET
SELECT current_user, session_user;
: current_user name | session_user name
| r_team | r_ann
RESET ALL;
= RESET
SELECT current_user, current_setting('role'), current_setting('session_authorization');
: current_user name | current_setting text | current_setting text
| r_team | r_team | r_ann
SET ROLE r_bob;
! 42501
SET role = 'r_staff';
= SET
SET ROLE NONE;
= SET
SELECT current_user;
: current_user name
| r_ann
SELECT * FROM pg_authid;
! 42501
SELECT 1 WHERE EXISTS (SELECT FROM pg_catalog.pg_authid);
! 42501
CREATE ROLE r_new;
! 42501
ALTER ROLE r_ann PASSWORD 'another';
= ALTER ROLE
ALTER ROLE CURRENT_USER PASSWORD 'another' CREATEDB;
! 42501
ALTER ROLE r_ann SUPERUSER;
! 42501
ALTER ROLE r_bob PASSWORD 'another';
! 42501
ALTER ROLE r_bob RENAME TO r_rob;
! 42501
COMMENT ON ROLE r_bob IS 'x';
! 42501
DROP ROLE r_bob;
! 42501
GRANT r_team TO r_boss;
! 42501
GRANT r_root TO r_ann;
! 42501
CREATE DATABASE r_db;
! 42501
CREATE SCHEMA r_schema;
! 42501

-- The admin option lets a member add and remove others.
SET SESSION AUTHORIZATION r_bob;
= SET
GRANT r_team TO r_boss;
= GRANT ROLE
REVOKE r_team FROM r_boss;
= REVOKE ROLE
GRANT r_staff TO r_bob;
! 42501
CREATE DATABASE r_db OWNER r_ann;
! 42501
CREATE DATABASE r_db;
= CREATE DATABASE
SET SESSION AUTHORIZATION r_ann;
= SET
DROP DATABASE r_db;
! 42501
ALTER DATABASE r_db RENAME TO r_other;
! 42501
SELECT has_database_privilege('r_db', 'connect'), has_database_privilege('r_db', 'create'), has_database_privilege('r_bob', 'r_db', 'create');
: has_database_privilege boolean | has_database_privilege boolean | has_database_privilege boolean
| t | f | t
SET SESSION AUTHORIZATION r_bob;
= SET
REVOKE ALL ON DATABASE r_db FROM PUBLIC;
= REVOKE
SELECT has_database_privilege('r_ann', 'r_db', 'connect, temp');
: has_database_privilege boolean
| f
RESET SESSION AUTHORIZATION;
= RESET
DROP ROLE r_bob;
! 2BP01
ALTER DATABASE r_db OWNER TO r_ann;
= ALTER DATABASE
REVOKE ADMIN OPTION FOR r_team FROM r_bob;
= REVOKE ROLE
SET SESSION AUTHORIZATION r_bob;
= SET
GRANT r_team TO r_boss;
! 42501
SET SESSION AUTHORIZATION r_ann;
= SET
DROP DATABASE r_db;
= DROP DATABASE

-- CREATEROLE manages the roles for which it has the admin option, but no superusers.
SET SESSION AUTHORIZATION DEFAULT;
= SET
GRANT r_staff TO r_boss WITH ADMIN OPTION;
= GRANT ROLE
SET SESSION AUTHORIZATION r_boss;
= SET
CREATE ROLE r_new LOGIN IN ROLE r_staff;
= CREATE ROLE
CREATE ROLE r_newer SUPERUSER;
! 42501
CREATE ROLE r_newer IN ROLE r_root;
! 42501
ALTER ROLE r_new SUPERUSER;
! 42501
ALTER ROLE r_root PASSWORD 'mine';
! 42501
ALTER ROLE r_root RENAME TO r_toor;
! 42501
GRANT r_root TO r_boss;
! 42501
DROP ROLE r_root;
! 42501
DROP ROLE r_boss;
! 55006
ALTER ROLE r_boss RENAME TO r_chief;
! 0A000
ALTER ROLE r_new RENAME TO r_ann;
! 42710
ALTER ROLE r_new RENAME TO r_old;
= ALTER ROLE
DROP USER r_old;
= DROP ROLE
SET SESSION AUTHORIZATION DEFAULT;
= SET
DROP ROLE r_staff;
= DROP ROLE
SELECT pg_has_role('r_ann', 'r_team', 'member');
: pg_has_role boolean
| f
DROP ROLE r_ann, r_bob, r_boss, r_root, r_team;
= DROP ROLE
-- The older spellings with GROUP.
RESET SESSION AUTHORIZATION;
= RESET
CREATE USER crew_cook;
= CREATE ROLE
CREATE USER crew_pilot;
= CREATE ROLE
CREATE GROUP crew USER crew_cook;
= CREATE ROLE
CREATE USER crew_guest IN GROUP crew;
= CREATE ROLE
ALTER GROUP crew ADD USER crew_pilot;
= ALTER ROLE
ALTER GROUP crew DROP USER crew_cook;
= ALTER ROLE
ALTER GROUP crew RENAME TO crew_old;
= ALTER ROLE
SELECT member::regrole::text FROM pg_auth_members WHERE roleid = 'crew_old'::regrole ORDER BY 1;
: member text
| crew_guest
| crew_pilot
DROP ROLE crew_old, crew_cook, crew_pilot, crew_guest;
= DROP ROLE
