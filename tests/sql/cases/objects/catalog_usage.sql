-- The functions that views and checks call, support functions, initial privileges and extended statistics.
CREATE SCHEMA ext;
= CREATE SCHEMA
CREATE EXTENSION pgcrypto SCHEMA ext;
= CREATE EXTENSION
CREATE EXTENSION citext;
= CREATE EXTENSION
CREATE EXTENSION hstore;
= CREATE EXTENSION
CREATE TYPE mood AS ENUM ('ok');
= CREATE TYPE
CREATE DOMAIN email AS citext CHECK (strpos(VALUE, '@') > 1);
= CREATE DOMAIN
CREATE TABLE t (a text, b bytea, c citext, h hstore, m mood,
  CONSTRAINT hashed CHECK (ext.digest(a, 'md5') <> ext.digest(b, 'md5') AND m = 'ok'::mood), CONSTRAINT plain CHECK (strpos(a, 'x') = 0 AND c <> ''));
= CREATE TABLE
CREATE VIEW v AS SELECT ext.gen_salt('bf', 4), replace(c, 'a', 'b'), lower(a), h -> 'k' AS k, h['j'], key, a::email FROM t, each(h);
= CREATE VIEW
CREATE VIEW w AS SELECT max(replace::citext), ext.gen_salt('md5') FROM v;
= CREATE VIEW
ALTER TABLE t RENAME b TO renamed;
= ALTER TABLE
SELECT table_name, specific_schema, oid::regprocedure::text FROM information_schema.view_routine_usage
  JOIN pg_proc ON specific_name = proname || '_' || oid WHERE table_schema = 'public';
: table_name name | specific_schema name | oid text
| w | ext | ext.gen_salt(text)
| v | ext | ext.gen_salt(text,integer)
| w | public | max(citext)
| v | public | replace(citext,citext,citext)
| v | public | each(hstore)
SELECT constraint_name, oid::regprocedure::text FROM information_schema.check_constraint_routine_usage
  JOIN pg_proc ON specific_name = proname || '_' || oid;
: constraint_name name | oid text
| hashed | ext.digest(text,text)
| hashed | ext.digest(bytea,text)
| email_check | strpos(citext,citext)
SELECT opcname, amproc::text FROM pg_opclass JOIN pg_amproc ON (amprocfamily, amproclefttype, amprocrighttype) = (opcfamily, opcintype, opcintype)
  WHERE opcmethod = 403 AND amprocnum = 1 AND opcname ~ '^(int4|varchar|text_pattern|bytea|cidr|money|uuid|array|enum|range|citext)_ops';
: opcname name | amproc text
| array_ops | btarraycmp
| bytea_ops | byteacmp
| cidr_ops | network_cmp
| int4_ops | btint4cmp
| varchar_ops | bttextcmp
| text_pattern_ops | bttext_pattern_cmp
| money_ops | cash_cmp
| uuid_ops | uuid_cmp
| enum_ops | enum_cmp
| range_ops | range_cmp
| citext_ops | citext_cmp
SELECT count(*) FROM pg_amproc WHERE amproc::oid NOT IN (SELECT oid FROM pg_proc);
: count bigint
| 0
SELECT relname, privtype, initprivs = relacl, privilege_type FROM pg_init_privs JOIN pg_class ON oid = objoid, aclexplode(initprivs)
  WHERE relname IN ('pg_class', 'pg_tables', 'pg_authid', 't') AND grantee = 0;
: relname name | privtype "char" | ?column? boolean | privilege_type text
| pg_class | i | t | SELECT
| pg_tables | i | t | SELECT
SELECT initprivs = nspacl FROM pg_init_privs JOIN pg_namespace ON oid = objoid WHERE nspname = 'pg_catalog';
: ?column? boolean
| t
SELECT relname, s.relid IS NULL, u.relid IS NULL FROM pg_stat_all_tables LEFT JOIN pg_stat_sys_tables s USING (relname)
  LEFT JOIN pg_stat_user_tables u USING (relname) WHERE relname IN ('pg_class', 'pg_tables', 't');
: relname name | ?column? boolean | ?column? boolean
| pg_class | f | t
| t | t | f
CREATE TABLE pairs AS SELECT 1 AS a, 2 AS b, 'x' AS c;
= SELECT 1
CREATE STATISTICS related (ndistinct) ON a, b, lower(c) FROM pairs;
= CREATE STATISTICS
ANALYZE pairs;
= ANALYZE
SELECT tablename, statistics_name, attnames, exprs, kinds, inherited FROM pg_stats_ext;
: tablename name | statistics_name name | attnames name[] | exprs text[] | kinds "char"[] | inherited boolean
| pairs | related | {a,b} | {lower(c)} | {d,e} | f
SELECT tablename, statistics_name, expr, inherited FROM pg_stats_ext_exprs;
: tablename name | statistics_name name | expr text | inherited boolean
| pairs | related | lower(c) | f
SELECT makeaclitem(0, 3373, 'update', true)::text, makeaclitem(3374, 3373, 'EXECUTE', false)::text;
: makeaclitem text | makeaclitem text
| =w*/pg_monitor | pg_read_all_settings=X/pg_monitor
SELECT makeaclitem(0, 3373, 'fly', true);
! 22023
SELECT has_parameter_privilege('work_mem', 'set'), has_parameter_privilege('pg_monitor', 'work_mem', 'set, alter system');
: has_parameter_privilege boolean | has_parameter_privilege boolean
| t | f
SELECT has_parameter_privilege('work_mem', 'select');
! 22023
SET ROLE pg_monitor;
= SET
SELECT (SELECT count(*) FROM pg_stats_ext), count(*) FROM information_schema.view_routine_usage;
: count bigint | count bigint
| 0 | 0
