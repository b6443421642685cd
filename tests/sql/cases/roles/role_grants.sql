-- The options of a membership.

CREATE ROLE rg_team;
= CREATE ROLE

CREATE ROLE rg_ann;
= CREATE ROLE

CREATE ROLE rg_bob NOINHERIT;
= CREATE ROLE

CREATE ROLE rg_boss CREATEROLE;
= CREATE ROLE

CREATE VIEW members AS SELECT roleid::regrole::text AS role, member::regrole::text, CASE WHEN grantor <> 10 THEN grantor::regrole::text END AS grantor, admin_option, inherit_option, set_option FROM pg_auth_members WHERE member::regrole::text LIKE 'rg\_%' AND oid <> 0;
= CREATE VIEW

GRANT SELECT ON members TO PUBLIC;
= GRANT

GRANT rg_team TO rg_ann, rg_bob;
= GRANT ROLE

ALTER ROLE rg_ann NOINHERIT;
= ALTER ROLE

ALTER ROLE rg_bob INHERIT;
= ALTER ROLE

SELECT * FROM members ORDER BY 1, 2, 3;
: role text | member text | grantor text | admin_option boolean | inherit_option boolean | set_option boolean
| rg_team | rg_ann | NULL | f | t | t
| rg_team | rg_bob | NULL | f | f | t

GRANT rg_team TO rg_ann WITH SET FALSE, ADMIN OPTION;
= GRANT ROLE

GRANT rg_team TO rg_ann WITH nothing TRUE;
! 42601

GRANT rg_team TO rg_ann WITH ADMIN;
! 42601

SELECT r, pg_has_role(r, 'rg_team', 'MEMBER') AS member, pg_has_role(r, 'rg_team', 'USAGE') AS usage, pg_has_role(r, 'rg_team', 'SET') AS set, pg_has_role(r, 'rg_team', 'SET WITH ADMIN OPTION') AS admin FROM unnest('{rg_ann,rg_bob,rg_boss}'::name[]) r;
: r name | member boolean | usage boolean | set boolean | admin boolean
| rg_ann | t | t | f | t
| rg_bob | t | f | t | f
| rg_boss | f | f | f | f

CREATE TABLE owned (a int);
= CREATE TABLE

ALTER TABLE owned OWNER TO rg_ann;
= ALTER TABLE

SET SESSION AUTHORIZATION rg_ann;
= SET

SET ROLE rg_team;
! 42501

ALTER TABLE owned OWNER TO rg_team;
! 42501

GRANT rg_team TO rg_bob WITH INHERIT TRUE, ADMIN TRUE;
= GRANT ROLE

GRANT rg_team TO rg_boss GRANTED BY rg_bob;
! 42501

RESET SESSION AUTHORIZATION;
= RESET

GRANT rg_team TO rg_ann WITH ADMIN TRUE GRANTED BY rg_bob;
! 0LP01

GRANT rg_team TO rg_ann GRANTED BY rg_boss;
! 42501

GRANT rg_team TO rg_boss GRANTED BY rg_bob;
= GRANT ROLE

SELECT * FROM members ORDER BY 1, 2, 3;
: role text | member text | grantor text | admin_option boolean | inherit_option boolean | set_option boolean
| rg_team | rg_ann | NULL | t | t | f
| rg_team | rg_bob | rg_ann | t | t | t
| rg_team | rg_bob | NULL | f | f | t
| rg_team | rg_boss | rg_bob | f | t | t

DROP ROLE rg_bob;
! 2BP01

REVOKE rg_team FROM rg_boss;
= REVOKE ROLE

REVOKE ADMIN OPTION FOR rg_team FROM rg_ann;
! 2BP01

REVOKE rg_team FROM rg_ann;
! 2BP01

REVOKE SET OPTION FOR rg_team FROM rg_bob GRANTED BY rg_ann;
= REVOKE ROLE

REVOKE INHERIT OPTION FOR rg_team FROM rg_ann;
= REVOKE ROLE

SELECT * FROM members ORDER BY 1, 2, 3;
: role text | member text | grantor text | admin_option boolean | inherit_option boolean | set_option boolean
| rg_team | rg_ann | NULL | t | f | f
| rg_team | rg_bob | rg_ann | t | t | f
| rg_team | rg_bob | NULL | f | f | t
| rg_team | rg_boss | rg_bob | f | t | t

REVOKE ADMIN OPTION FOR rg_team FROM rg_ann CASCADE;
= REVOKE ROLE

SELECT * FROM members ORDER BY 1, 2, 3;
: role text | member text | grantor text | admin_option boolean | inherit_option boolean | set_option boolean
| rg_team | rg_ann | NULL | f | f | f
| rg_team | rg_bob | NULL | f | f | t

-- CREATEROLE manages only the roles that it is an admin of.

SET SESSION AUTHORIZATION rg_boss;
= SET

CREATE ROLE rg_made;
= CREATE ROLE

CREATE ROLE rg_bad CREATEDB;
! 42501

CREATE ROLE rg_bad BYPASSRLS;
! 42501

CREATE ROLE rg_bad IN ROLE rg_team;
! 42501

ALTER ROLE rg_made LOGIN CREATEROLE;
= ALTER ROLE

ALTER ROLE rg_made CREATEDB;
! 42501

ALTER ROLE rg_made SET work_mem = '8MB';
= ALTER ROLE

COMMENT ON ROLE rg_made IS 'mine';
= COMMENT

ALTER ROLE rg_ann LOGIN;
! 42501

ALTER ROLE rg_ann PASSWORD 'x';
! 42501

ALTER ROLE rg_ann SET work_mem = '8MB';
! 42501

ALTER ROLE rg_ann RENAME TO rg_other;
! 42501

COMMENT ON ROLE rg_ann IS 'not mine';
! 42501

DROP ROLE rg_bob;
! 42501

GRANT rg_team TO rg_made;
! 42501

GRANT rg_made TO rg_bob;
= GRANT ROLE

SET ROLE rg_made;
! 42501

SET createrole_self_grant = 'nonsense';
! 22023

SET createrole_self_grant = 'set, inherit';
= SET

CREATE ROLE rg_second ROLE rg_bob ADMIN rg_made;
= CREATE ROLE

SELECT * FROM members ORDER BY 1, 2, 3;
: role text | member text | grantor text | admin_option boolean | inherit_option boolean | set_option boolean
| rg_made | rg_bob | rg_boss | f | t | t
| rg_made | rg_boss | NULL | t | f | f
| rg_second | rg_bob | rg_boss | f | t | t
| rg_second | rg_boss | rg_boss | f | t | t
| rg_second | rg_boss | NULL | t | f | f
| rg_second | rg_made | rg_boss | t | t | t
| rg_team | rg_ann | NULL | f | f | f
| rg_team | rg_bob | NULL | f | f | t

SET ROLE rg_second;
= SET

RESET ROLE;
= RESET

DROP ROLE rg_second;
= DROP ROLE

RESET SESSION AUTHORIZATION;
= RESET

DROP OWNED BY rg_boss;
= DROP OWNED

SELECT * FROM members ORDER BY 1, 2, 3;
: role text | member text | grantor text | admin_option boolean | inherit_option boolean | set_option boolean
| rg_made | rg_boss | NULL | t | f | f
| rg_team | rg_ann | NULL | f | f | f
| rg_team | rg_bob | NULL | f | f | t

-- MAINTAIN.

SELECT oid, rolname FROM pg_roles WHERE rolname IN ('pg_maintain', 'pg_use_reserved_connections', 'pg_create_subscription', 'pg_signal_autovacuum_worker') ORDER BY 1;
: oid oid | rolname name
| 4550 | pg_use_reserved_connections
| 6304 | pg_create_subscription
| 6337 | pg_maintain
| 6392 | pg_signal_autovacuum_worker

CREATE TABLE t (a int PRIMARY KEY);
= CREATE TABLE

CREATE MATERIALIZED VIEW m AS SELECT * FROM t;
= SELECT 0

GRANT MAINTAIN ON t, m TO rg_ann;
= GRANT

GRANT ALL ON t TO rg_team;
= GRANT

GRANT MAINTAIN (a) ON t TO rg_ann;
! 0LP01

GRANT MAINTAIN ON SCHEMA public TO rg_ann;
! 0LP01

GRANT pg_maintain TO rg_made;
= GRANT ROLE

SELECT split_part(item::text, '/', 1) FROM pg_class, unnest(relacl) item WHERE relname = 't' AND item::text LIKE 'rg%' ORDER BY 1;
: split_part text
| rg_ann=m
| rg_team=arwdDxtm

SELECT privilege_type FROM aclexplode(acldefault('r', 10)) ORDER BY 1;
: privilege_type text
| DELETE
| INSERT
| MAINTAIN
| REFERENCES
| SELECT
| TRIGGER
| TRUNCATE
| UPDATE

SELECT privilege_type FROM information_schema.table_privileges WHERE table_name = 't' AND grantee = 'rg_team' ORDER BY 1;
: privilege_type character varying
| DELETE
| INSERT
| REFERENCES
| SELECT
| TRIGGER
| TRUNCATE
| UPDATE

SELECT r, has_table_privilege(r, 't', 'MAINTAIN') FROM unnest('{rg_ann,rg_boss,rg_made}'::name[]) r;
: r name | has_table_privilege boolean
| rg_ann | t
| rg_boss | f
| rg_made | t

SET ROLE rg_ann;
= SET

VACUUM t;
= VACUUM

ANALYZE t;
= ANALYZE

REINDEX TABLE t;
= REINDEX

REINDEX INDEX t_pkey;
= REINDEX

CLUSTER t USING t_pkey;
= CLUSTER

REFRESH MATERIALIZED VIEW m;
= REFRESH MATERIALIZED VIEW

BEGIN;
= BEGIN

LOCK t;
= LOCK TABLE

LOCK t IN ACCESS SHARE MODE;
= LOCK TABLE

COMMIT;
= COMMIT

SELECT * FROM t;
! 42501

SET ROLE rg_made;
= SET

REINDEX TABLE t;
= REINDEX

REINDEX SCHEMA public;
= REINDEX

SET ROLE rg_boss;
= SET

REINDEX TABLE t;
! 42501

CLUSTER t USING t_pkey;
! 42501

REFRESH MATERIALIZED VIEW m;
! 42501

RESET ROLE;
= RESET

REVOKE MAINTAIN ON owned FROM rg_ann;
= REVOKE

SELECT relacl::text, has_table_privilege('rg_ann', 'owned', 'MAINTAIN') FROM pg_class WHERE relname = 'owned';
: relacl text | has_table_privilege boolean
| {rg_ann=arwdDxt/rg_ann} | f

SET ROLE rg_ann;
= SET

REINDEX TABLE owned;
! 42501

RESET ROLE;
= RESET

ALTER DEFAULT PRIVILEGES GRANT MAINTAIN ON TABLES TO rg_boss;
= ALTER DEFAULT PRIVILEGES

CREATE TABLE later (a int);
= CREATE TABLE

SELECT has_table_privilege('rg_boss', 'later', 'MAINTAIN');
: has_table_privilege boolean
| t

DROP OWNED BY rg_ann, rg_team, rg_boss;
= DROP OWNED

DROP ROLE rg_made, rg_boss, rg_bob, rg_ann, rg_team;
= DROP ROLE
