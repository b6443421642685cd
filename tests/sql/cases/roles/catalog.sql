-- Owners and grants in the catalog.
CREATE ROLE c_ann;
= CREATE ROLE
CREATE ROLE "c bob";
= CREATE ROLE
CREATE SCHEMA s AUTHORIZATION c_ann;
= CREATE SCHEMA
SET ROLE c_ann;
= SET
CREATE TABLE s.t (id serial PRIMARY KEY);
= CREATE TABLE
CREATE TABLE s.plain AS SELECT 1 AS n;
= SELECT 1
CREATE VIEW s.v AS SELECT 1 AS n;
= CREATE VIEW
CREATE TYPE s.mood AS ENUM ('ok');
= CREATE TYPE
INSERT INTO s.t DEFAULT VALUES;
= INSERT 0 1
GRANT USAGE ON SCHEMA s TO PUBLIC;
= GRANT
GRANT SELECT, INSERT ON s.t TO "c bob";
= GRANT
GRANT UPDATE ON s.t TO "c bob" WITH GRANT OPTION;
= GRANT
GRANT UPDATE ON s.t_id_seq TO "c bob";
= GRANT
REVOKE ALL ON s.v FROM c_ann;
= REVOKE
SET ROLE "c bob";
= SET
GRANT ALL ON s.t TO PUBLIC;
= GRANT
SELECT relname, pg_get_userbyid(relowner), relacl::text FROM pg_class WHERE relnamespace = 's'::regnamespace;
: relname name | pg_get_userbyid name | relacl text
| t_pkey | c_ann | NULL
| plain | c_ann | NULL
| t_id_seq | c_ann | {c_ann=rwU/c_ann,"\"c bob\"=w/c_ann"}
| v | c_ann | {}
| t | c_ann | {c_ann=arwdDxtm/c_ann,"\"c bob\"=arw*/c_ann","=w/\"c bob\""}
SELECT pg_get_userbyid(nspowner), nspacl::text, acldefault('n', nspowner)::text FROM pg_namespace WHERE nspname = 's';
: pg_get_userbyid name | nspacl text | acldefault text
| c_ann | {c_ann=UC/c_ann,=U/c_ann} | {c_ann=UC/c_ann}
SELECT typname, pg_get_userbyid(typowner) FROM pg_type WHERE typname ~ 'mood';
: typname name | pg_get_userbyid name
| mood | c_ann
| _mood | c_ann
SELECT tablename, tableowner FROM pg_tables WHERE schemaname = 's';
: tablename name | tableowner name
| plain | c_ann
| t | c_ann
SELECT viewname, viewowner FROM pg_views WHERE schemaname = 's';
: viewname name | viewowner name
| v | c_ann
SELECT sequenceowner, last_value FROM pg_sequences;
: sequenceowner name | last_value bigint
| c_ann | NULL
RESET ROLE;
= RESET
ALTER TABLE s.t OWNER TO "c bob";
= ALTER TABLE
SELECT relname, pg_get_userbyid(relowner), relacl::text FROM pg_class WHERE relname IN ('t', 't_pkey', 't_id_seq');
: relname name | pg_get_userbyid name | relacl text
| t_id_seq | c bob | {"\"c bob\"=rwU/\"c bob\""}
| t | c bob | {"\"c bob\"=arw*dDxtm/\"c bob\"","=w/\"c bob\""}
| t_pkey | c bob | NULL
SELECT sequenceowner, last_value FROM pg_sequences;
: sequenceowner name | last_value bigint
| c bob | 1
SELECT schema_owner FROM information_schema.schemata WHERE schema_name = 's';
: schema_owner name
| c_ann
CREATE DATABASE c_db OWNER c_ann;
= CREATE DATABASE
GRANT CREATE ON DATABASE c_db TO "c bob";
= GRANT
SELECT pg_get_userbyid(datdba), datacl::text FROM pg_database WHERE datname = 'c_db';
: pg_get_userbyid name | datacl text
| c_ann | {=Tc/c_ann,c_ann=CTc/c_ann,"\"c bob\"=C/c_ann"}
DROP DATABASE c_db;
= DROP DATABASE
