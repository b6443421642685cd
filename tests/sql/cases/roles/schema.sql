-- Owners, and the privileges that schema changes need.
CREATE ROLE s_ann;
= CREATE ROLE
CREATE ROLE s_bob;
= CREATE ROLE
CREATE ROLE s_cat;
= CREATE ROLE
SET ROLE s_ann;
= SET
CREATE TABLE t (id int);
! 42501
CREATE VIEW v AS SELECT 1;
! 42501
CREATE SEQUENCE n;
! 42501
CREATE TYPE mood AS ENUM ();
! 42501
RESET ROLE;
= RESET
GRANT CREATE ON SCHEMA public TO s_ann, s_bob;
= GRANT
SET ROLE s_ann;
= SET
CREATE TABLE t (id serial PRIMARY KEY, other serial, x int);
= CREATE TABLE
CREATE INDEX t_x ON t (x);
= CREATE INDEX
CREATE VIEW v AS SELECT id FROM t;
= CREATE VIEW
CREATE SEQUENCE n;
= CREATE SEQUENCE
CREATE TYPE mood AS ENUM ('ok');
= CREATE TYPE
GRANT SELECT, INSERT ON t TO s_bob;
= GRANT

SET ROLE s_bob;
= SET
ALTER TABLE t ADD y int;
! 42501
ALTER TABLE IF EXISTS t DROP x;
! 42501
ALTER TABLE t RENAME TO u;
! 42501
ALTER TABLE t OWNER TO s_bob;
! 42501
ALTER INDEX t_x RENAME TO t_y;
! 42501
ALTER SEQUENCE t_id_seq RESTART;
! 42501
ALTER SEQUENCE n RESTART;
! 42501
ALTER TYPE mood ADD VALUE 'sad';
! 42501
ALTER VIEW v RENAME id TO key;
! 42501
ALTER SCHEMA public RENAME TO mine;
! 42501
CREATE INDEX ON t (other);
! 42501
CREATE INDEX CONCURRENTLY ON t (other);
! 42501
CREATE OR REPLACE VIEW v AS SELECT 1 AS id;
! 42501
CREATE SEQUENCE linked OWNED BY t.x;
! 55000
CREATE TABLE child (id int REFERENCES t);
! 42501
COMMENT ON TABLE t IS 'x';
! 42501
COMMENT ON COLUMN t.x IS 'x';
! 42501
COMMENT ON SCHEMA public IS 'x';
! 42501
DROP TABLE t CASCADE;
! 42501
DROP INDEX t_x;
! 42501
DROP VIEW v;
! 42501
DROP SEQUENCE n;
! 42501
DROP TYPE mood;
! 42501
DROP SCHEMA public CASCADE;
! 42501
GRANT SELECT ON v TO s_bob;
! 42501
SET ROLE s_ann;
= SET
GRANT REFERENCES, TRUNCATE ON t TO s_bob;
= GRANT
SET ROLE s_bob;
= SET
TRUNCATE t;
= TRUNCATE TABLE
TRUNCATE t RESTART IDENTITY;
! 42501
CREATE TABLE child (id int REFERENCES t);
= CREATE TABLE
SET ROLE s_ann;
= SET
TRUNCATE t CASCADE;
! 42501

-- The rights survive a rewrite and a new name. The owner can take its own privileges away, and give them back.
ALTER TABLE t ALTER x TYPE text;
= ALTER TABLE
ALTER TABLE t RENAME TO u;
= ALTER TABLE
SELECT has_table_privilege('s_bob', 'u', 'select'), has_table_privilege('s_bob', 'u'::regclass, 'update, delete'),
  has_table_privilege('public', 'u', 'select'), has_table_privilege('u', 'select with grant option'),
  has_table_privilege('pg_class', 'select'), has_table_privilege('pg_authid', 'select'), has_table_privilege(1::oid, 'select');
: has_table_privilege boolean | has_table_privilege boolean | has_table_privilege boolean | has_table_privilege boolean | has_table_privilege boolean | has_table_privilege boolean | has_table_privilege boolean
| t | f | f | t | t | f | NULL
SELECT has_table_privilege('u', 'usage');
! 22023
SELECT has_table_privilege('missing', 'select');
! 42P01
REVOKE SELECT ON u FROM s_ann;
= REVOKE
TABLE u;
! 42501
GRANT SELECT ON u TO CURRENT_USER;
= GRANT
GRANT USAGE ON u TO s_bob;
! 0LP01
GRANT SELECT ON SCHEMA public TO s_bob;
! 0LP01
GRANT FLY ON u TO s_bob;
! 42601
GRANT SELECT ON u TO s_none;
! 42704
GRANT SELECT ON missing TO s_bob;
! 42P01
GRANT SELECT ON t_x TO s_bob;
! 42809
GRANT SELECT ON SEQUENCE u TO s_bob;
! 42809
GRANT SELECT ON ALL TABLES IN SCHEMA missing TO s_bob;
! 3F000
GRANT SELECT ON u TO PUBLIC WITH GRANT OPTION;
! 0LP01

-- What was passed on with a grant option goes with it.
GRANT UPDATE ON u TO s_bob WITH GRANT OPTION;
= GRANT
SET ROLE s_bob;
= SET
GRANT UPDATE ON u TO s_cat;
= GRANT
SET ROLE s_ann;
= SET
REVOKE UPDATE ON u FROM s_cat;
= REVOKE
SELECT has_table_privilege('s_cat', 'u', 'update');
: has_table_privilege boolean
| t
REVOKE UPDATE ON u FROM s_bob;
! 2BP01
REVOKE GRANT OPTION FOR UPDATE ON u FROM s_bob CASCADE;
= REVOKE
SELECT has_table_privilege('s_cat', 'u', 'update'), has_table_privilege('s_bob', 'u', 'update');
: has_table_privilege boolean | has_table_privilege boolean
| f | t

-- An object can be given only to a role that the owner is a member of, and that could have created it.
ALTER TABLE u OWNER TO s_cat;
! 42501
RESET ROLE;
= RESET
GRANT s_cat TO s_ann;
= GRANT ROLE
SET ROLE s_ann;
= SET
ALTER TABLE u OWNER TO s_cat;
! 42501
RESET ROLE;
= RESET
DROP ROLE s_ann;
! 2BP01
ALTER TABLE t_id_seq OWNER TO s_cat;
! 0A000
ALTER TABLE u OWNER TO s_cat;
= ALTER TABLE
ALTER TABLE t_id_seq OWNER TO s_cat;
= ALTER TABLE
ALTER TABLE v OWNER TO s_cat;
= ALTER TABLE
ALTER SEQUENCE n OWNER TO s_cat;
= ALTER SEQUENCE
ALTER TYPE mood OWNER TO s_cat;
= ALTER TYPE
ALTER TABLE u ADD third serial;
= ALTER TABLE
SET ROLE s_cat;
= SET
INSERT INTO u (x) VALUES ('x') RETURNING *;
: id integer | other integer | x text | third integer
| 1 | 1 | x | 1
= INSERT 0 1
CREATE INDEX ON u (other);
! 42501
RESET ROLE;
= RESET
DROP ROLE s_ann;
! 2BP01
REVOKE CREATE ON SCHEMA public FROM s_ann;
= REVOKE
DROP ROLE s_ann;
= DROP ROLE

-- The owner of a schema can drop what others have created in it, but cannot read it.
CREATE SCHEMA space AUTHORIZATION s_bob;
= CREATE SCHEMA
ALTER SCHEMA space OWNER TO s_cat;
= ALTER SCHEMA
SET ROLE s_bob;
= SET
ALTER TABLE child SET SCHEMA space;
! 42501
SET ROLE s_cat;
= SET
GRANT ALL ON SCHEMA space TO s_bob;
= GRANT
SET ROLE s_bob;
= SET
ALTER TABLE child SET SCHEMA space;
= ALTER TABLE
SET ROLE s_cat;
= SET
TABLE space.child;
! 42501
DROP TABLE space.child;
= DROP TABLE
ALTER SCHEMA space RENAME TO room;
! 42501

-- A new schema does not become open to everyone by being called public.
RESET ROLE;
= RESET
ALTER SCHEMA public RENAME TO former;
= ALTER SCHEMA
CREATE SCHEMA public;
= CREATE SCHEMA
SELECT has_schema_privilege('public', 'public', 'usage'), has_schema_privilege('public', 'former', 'usage');
: has_schema_privilege boolean | has_schema_privilege boolean
| f | t
