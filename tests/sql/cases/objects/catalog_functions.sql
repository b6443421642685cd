-- The functions behind the catalog's views, the domains of information_schema, and the catalog's system columns.
CREATE TYPE mood AS ENUM ('sad', 'glad');
= CREATE TYPE
CREATE TABLE t (a int PRIMARY KEY, b varchar(20) DEFAULT 'x', c mood, CONSTRAINT positive CHECK (a > 0));
= CREATE TABLE
CREATE INDEX both_columns ON t (c, a);
= CREATE INDEX
CREATE INDEX lowered ON t (lower(b), (b || 'x'), upper(b::text)) WHERE b <> '';
= CREATE INDEX
CREATE SEQUENCE s AS int START 5 INCREMENT 2 CACHE 3;
= CREATE SEQUENCE
CREATE FUNCTION f(int, text, mood) RETURNS int LANGUAGE sql AS 'SELECT 1';
= CREATE FUNCTION
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
= CREATE FUNCTION
CREATE TRIGGER touched BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION touch();
= CREATE TRIGGER
CREATE POLICY own ON t USING (a > 1);
= CREATE POLICY
CREATE STATISTICS related ON a, lower(b) FROM t;
= CREATE STATISTICS
SELECT pg_get_indexdef('lowered'::regclass), pg_get_indexdef('lowered'::regclass, 1, true);
: pg_get_indexdef text | pg_get_indexdef text
| "CREATE INDEX lowered ON public.t USING btree (lower((b)::text), (((b)::text || 'x'::text)), upper((b)::text)) WHERE ((b)::text <> ''::text)" | lower(b::text)
SELECT pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid) FROM pg_index WHERE indexrelid = 'lowered'::regclass;
: pg_get_expr text | pg_get_expr text
| "lower((b)::text), ((b)::text || 'x'::text), upper((b)::text)" | ((b)::text <> ''::text)

SELECT k.* FROM pg_index, information_schema._pg_expandarray(indkey) k WHERE indexrelid = 'both_columns'::regclass;
: x smallint | n integer
| 3 | 1
| 1 | 2
SELECT (information_schema._pg_expandarray(indkey)).n FROM pg_index WHERE indexrelid = 'both_columns'::regclass;
: n integer
| 1
| 2
SELECT * FROM information_schema._pg_expandarray('[3:4]={sad,glad}'::mood[]);
: x mood | n integer
| sad | 1
| glad | 2
SELECT * FROM information_schema._pg_expandarray(ARRAY[[1.5, 2], [3, 4]]) WITH ORDINALITY;
: x numeric | n integer | ordinality bigint
| 1.5 | 1 | 1
| 2 | 2 | 2
| 3 | 3 | 3
| 4 | 4 | 4
SELECT (e).x, (e).n FROM (SELECT information_schema._pg_expandarray('{a,b}'::varchar[]) AS e) s;
: x character varying | n integer
| a | 1
| b | 2
SELECT n, information_schema._pg_index_position('both_columns'::regclass, n::int2) FROM generate_series(1, 3) n;
: n integer | _pg_index_position integer
| 1 | 2
| 2 | NULL
| 3 | 1
SELECT nameconcatoid('f', 12), nameconcatoid(repeat('é', 40)::name, 4000000000), getpgusername() = session_user;
: nameconcatoid name | nameconcatoid name | ?column? boolean
| f_12 | éééééééééééééééééééééééééé_4000000000 | t
SELECT nspname, pg_function_is_visible(p.oid) FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
  WHERE proname = '_pg_expandarray';
: nspname name | pg_function_is_visible boolean
| information_schema | f

SELECT 'YES'::information_schema.yes_or_no, 3::information_schema.cardinal_number, 'a'::information_schema.sql_identifier,
  'a'::information_schema.character_data, '2024-01-01 00:00:00.126+00'::information_schema.time_stamp;
: yes_or_no character varying | cardinal_number integer | sql_identifier name | character_data character varying | time_stamp timestamp with time zone
| YES | 3 | a | a | 2024-01-01 00:00:00.13+00
SELECT pg_typeof('NO'::information_schema.yes_or_no), pg_typeof('{1}'::information_schema.cardinal_number[]);
: pg_typeof regtype | pg_typeof regtype
| information_schema.yes_or_no | information_schema.cardinal_number[]
SELECT 'no'::information_schema.yes_or_no;
! 23514
SELECT (-1)::information_schema.cardinal_number;
! 23514
SELECT 1::information_schema.nothing;
! 42704
SELECT 'information_schema.yes_or_no'::regtype, to_regtype('information_schema.cardinal_number[]');
: regtype regtype | to_regtype regtype
| information_schema.yes_or_no | information_schema.cardinal_number[]
SELECT domain_name, data_type, character_maximum_length, datetime_precision, domain_default FROM information_schema.domains
  WHERE domain_schema = 'information_schema' ORDER BY 1;
: domain_name name | data_type character varying | character_maximum_length integer | datetime_precision integer | domain_default character varying
| cardinal_number | integer | NULL | NULL | NULL
| character_data | character varying | NULL | NULL | NULL
| sql_identifier | name | NULL | NULL | NULL
| time_stamp | timestamp with time zone | NULL | 2 | CURRENT_TIMESTAMP(2)
| yes_or_no | character varying | 3 | NULL | NULL
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE contypid <> 0 ORDER BY 1;
: conname name | pg_get_constraintdef text
| cardinal_number_domain_check | CHECK ((VALUE >= 0))
| yes_or_no_check | CHECK (((VALUE)::text = ANY ((ARRAY['YES'::character varying, 'NO'::character varying])::text[])))
CREATE TABLE answers (answer information_schema.yes_or_no, n int CHECK (n::information_schema.cardinal_number < 9));
= CREATE TABLE
INSERT INTO answers VALUES ('YES', 1);
= INSERT 0 1
INSERT INTO answers VALUES ('no', 1);
! 23514
INSERT INTO answers VALUES ('NO', -1);
! 23514
CREATE VIEW named AS SELECT answer, n::text::information_schema.sql_identifier AS name FROM answers;
= CREATE VIEW
CREATE TABLE copied AS TABLE named;
= SELECT 1
TABLE copied;
: answer character varying | name name
| YES | 1
SELECT attrelid::regclass, attname, format_type(atttypid, atttypmod) FROM pg_attribute
  WHERE attrelid IN ('answers'::regclass, 'named'::regclass, 'copied'::regclass) AND attnum > 0 ORDER BY attrelid::regclass::text, attnum;
: attrelid regclass | attname name | format_type text
| answers | answer | information_schema.yes_or_no
| answers | n | integer
| copied | answer | information_schema.yes_or_no
| copied | name | information_schema.sql_identifier
| named | answer | information_schema.yes_or_no
| named | name | information_schema.sql_identifier
SELECT pg_get_viewdef('named');
: pg_get_viewdef text
| " SELECT answer,\n    ((n)::text)::information_schema.sql_identifier AS name\n   FROM answers;"
SELECT column_name, data_type, domain_schema, domain_name FROM information_schema.columns WHERE table_name = 'copied' ORDER BY 1;
: column_name name | data_type character varying | domain_schema name | domain_name name
| answer | character varying | information_schema | yes_or_no
| name | name | information_schema | sql_identifier
ALTER TABLE answers ADD other text DEFAULT 'NO'::information_schema.yes_or_no;
= ALTER TABLE
SELECT pg_get_expr(adbin, adrelid) LIKE '%::information_schema.yes_or_no' FROM pg_attrdef WHERE adrelid = 'answers'::regclass;
: ?column? boolean
| t
DROP TABLE answers, copied CASCADE;
= DROP TABLE

SELECT boolsend(true), textsend('é'), byteasend('\x01'), numeric_send(1.5), oidsend(7), date_send('2024-01-01'),
  time_send('12:00'), timestamp_send('2024-01-01'), timestamptz_send('2024-01-01 00:00+00'), interval_send('1 day');
: boolsend bytea | textsend bytea | byteasend bytea | numeric_send bytea | oidsend bytea | date_send bytea | time_send bytea | timestamp_send bytea | timestamptz_send bytea | interval_send bytea
| \x01 | \xc3a9 | \x01 | \x000200000000000100011388 | \x00000007 | \x0000223e | \x0000000a0eebb000 | \x0002b0d5d4e94000 | \x0002b0d5d4e94000 | \x00000000000000000000000100000000
SELECT 'xml'::regtype, 'point[]'::regtype, 'aclitem'::regtype::oid, '_aclitem'::regtype, format_type(29, NULL);
: regtype regtype | regtype regtype | oid oid | regtype regtype | format_type text
| xml | point[] | 1033 | aclitem[] | cid
SELECT count(*) FROM aclexplode(coalesce((SELECT relacl FROM pg_class WHERE oid = 't'::regclass), '{=r/pg_monitor}'::aclitem[]));
: count bigint
| 1

SELECT attnum, attname, atttypid::regtype, has_column_privilege(attrelid, attnum, 'SELECT') FROM pg_attribute
  WHERE attrelid = 't'::regclass ORDER BY 1;
: attnum smallint | attname name | atttypid regtype | has_column_privilege boolean
| -6 | tableoid | oid | t
| -5 | cmax | cid | t
| -4 | xmax | xid | t
| -3 | cmin | cid | t
| -2 | xmin | xid | t
| -1 | ctid | tid | t
| 1 | a | integer | t
| 2 | b | character varying | t
| 3 | c | mood | t
SELECT relkind, count(*) FILTER (WHERE attnum < 0) FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
  WHERE relname IN ('t', 's', 'lowered', 'pg_tables') GROUP BY 1 ORDER BY 1;
: relkind "char" | count bigint
| S | 6
| i | 0
| r | 6
| v | 0
SELECT tableoid::regclass, pg_typeof(xmin), pg_typeof(ctid), xmax FROM pg_class WHERE oid = 't'::regclass;
: tableoid regclass | pg_typeof regtype | pg_typeof regtype | xmax xid
| pg_class | xid | tid | 0
SELECT count(*) = count(DISTINCT ctid) FROM pg_attribute;
: ?column? boolean
| t
SELECT relname FROM pg_class WHERE ctid = (SELECT c.ctid FROM pg_class c WHERE c.oid = 't'::regclass);
: relname name
| t
SELECT d.xmin, d.ctid, d.xmax FROM pg_class c LEFT JOIN pg_description d ON objoid = c.oid WHERE c.oid = 't'::regclass;
: xmin xid | ctid tid | xmax xid
| NULL | NULL | NULL
SELECT xmin FROM pg_class, pg_type;
! 42702
SELECT xmin FROM pg_tables;
! 42703
CREATE VIEW versions AS SELECT relname, xmin AS version FROM pg_class;
= CREATE VIEW
SELECT version IS NULL FROM versions WHERE relname = 't';
: ?column? boolean
| f

SELECT * FROM pg_available_extensions() WHERE name = 'plpgsql';
: name name | default_version text | comment text
| plpgsql | 1.0 | PL/pgSQL procedural language
SELECT * FROM pg_available_extension_versions() WHERE name = 'plpgsql';
: name name | version text | superuser boolean | trusted boolean | relocatable boolean | schema name | requires name[] | comment text
| plpgsql | 1.0 | t | t | f | pg_catalog | NULL | PL/pgSQL procedural language
SELECT * FROM pg_extension_update_paths('plpgsql');
: source text | target text | path text
SELECT * FROM pg_extension_update_paths('nothing');
! 0A000
SELECT * FROM pg_timezone_names() WHERE name = 'UTC';
: name text | abbrev text | utc_offset interval | is_dst boolean
| UTC | UTC | 00:00:00 | f
SELECT * FROM pg_timezone_abbrevs_abbrevs() WHERE abbrev = 'CEST';
: abbrev text | utc_offset interval | is_dst boolean
| CEST | 02:00:00 | t
PREPARE p (int) AS SELECT $1;
= PREPARE
SELECT name, parameter_types, from_sql FROM pg_prepared_statement() WHERE name = 'p';
: name text | parameter_types regtype[] | from_sql boolean
| p | {integer} | t
DECLARE c CURSOR WITH HOLD FOR SELECT 1;
= DECLARE CURSOR
SELECT name, is_holdable FROM pg_cursor() WHERE name = 'c';
: name text | is_holdable boolean
| c | t
SELECT pg_advisory_lock(7) IS NULL;
: ?column? boolean
| f
SELECT objid, mode, granted FROM pg_lock_status() WHERE locktype = 'advisory';
: objid oid | mode text | granted boolean
| 7 | ExclusiveLock | t
SELECT * FROM pg_prepared_xact();
: transaction xid | gid text | prepared timestamp with time zone | ownerid oid | dbid oid
SELECT slot_name FROM pg_get_replication_slots();
: slot_name name
SELECT pid, status FROM pg_stat_get_wal_receiver();
: pid integer | status text
| NULL | NULL
SELECT archived_count, failed_count, stats_reset IS NULL FROM pg_stat_get_archiver();
: archived_count bigint | failed_count bigint | ?column? boolean
| 0 | 0 | f
SELECT * FROM pg_stat_get_subscription(NULL);
: subid oid | relid oid | pid integer | leader_pid integer | received_lsn pg_lsn | last_msg_send_time timestamp with time zone | last_msg_receipt_time timestamp with time zone | latest_end_lsn pg_lsn | latest_end_time timestamp with time zone | worker_type text
SELECT pg_control_version, catalog_version_no, system_identifier > 0 FROM pg_control_system();
: pg_control_version integer | catalog_version_no integer | ?column? boolean
| 1800 | 202506291 | t
SELECT * FROM pg_sequence_parameters('s'::regclass);
: start_value bigint | minimum_value bigint | maximum_value bigint | increment bigint | cycle_option boolean | cache_size bigint | data_type oid
| 5 | 1 | 2147483647 | 2 | f | 3 | 23
SELECT pg_get_statisticsobjdef_expressions(oid) FROM pg_statistic_ext;
: pg_get_statisticsobjdef_expressions text[]
| {lower((b)::text)}
SELECT pg_collation_actual_version(950), pg_isolation_test_session_is_blocked(1, '{2}');
: pg_collation_actual_version text | pg_isolation_test_session_is_blocked boolean
| NULL | f
SELECT pg_collation_actual_version(1);
! 42704
SELECT pg_stat_get_function_calls(1), pg_stat_get_db_temp_bytes(2), pg_stat_get_db_active_time(2), pg_stat_get_db_conflict_lock(2);
: pg_stat_get_function_calls bigint | pg_stat_get_db_temp_bytes bigint | pg_stat_get_db_active_time double precision | pg_stat_get_db_conflict_lock bigint
| NULL | 0 | 0 | 0
SELECT pg_stat_reset_shared('nothing');
! 22023
SELECT pg_stat_have_stats('bgwriter', 0, 0), pg_stat_have_stats('function', 0, 0);
: pg_stat_have_stats boolean | pg_stat_have_stats boolean
| t | f

SELECT kind, (pg_identify_object_as_address(classid, objid, objsubid)).*, pg_describe_object(classid, objid, objsubid)
  FROM (VALUES (1, 'table', '{t}'::text[], '{}'::text[]), (2, 'index', '{public,lowered}', '{}'), (3, 'sequence', '{s}', '{}'),
    (4, 'table column', '{t,b}', '{}'), (5, 'default value', '{t,b}', '{}'), (6, 'table constraint', '{t,positive}', '{}'),
    (7, 'trigger', '{t,touched}', '{}'), (8, 'policy', '{public,t,own}', '{}'), (9, 'type', '{mood}', '{}'),
    (10, 'type', '{int4}', '{}'), (11, 'function', '{f}', '{int4,text,mood}'), (12, 'schema', '{public}', '{}'),
    (13, 'language', '{plpgsql}', '{}'), (14, 'collation', '{C}', '{}'), (15, 'text search configuration', '{english}', '{}')
  ) v (n, kind, names, arguments), pg_get_object_address(kind, names, arguments) ORDER BY n;
: kind text | type text | object_names text[] | object_args text[] | pg_describe_object text
| table | table | {public,t} | {} | table t
| index | index | {public,lowered} | {} | index lowered
| sequence | sequence | {public,s} | {} | sequence s
| table column | table column | {public,t,b} | {} | column b of table t
| default value | default value | {public,t,b} | {} | default value for column b of table t
| table constraint | table constraint | {public,t,positive} | {} | constraint positive on table t
| trigger | trigger | {public,t,touched} | {} | trigger touched on table t
| policy | policy | {public,t,own} | {} | policy own on table t
| type | type | {public.mood} | {} | type mood
| type | type | {integer} | {} | type integer
| function | function | {public,f} | {integer,pg_catalog.text,public.mood} | function f(integer,text,mood)
| schema | schema | {public} | {} | schema public
| language | language | {plpgsql} | {} | language plpgsql
| collation | collation | {pg_catalog,C} | {} | collation "C"
| text search configuration | text search configuration | {pg_catalog,english} | {} | text search configuration english
SELECT * FROM pg_get_object_address('view', '{t}', '{}');
! 42809
SELECT * FROM pg_get_object_address('table', '{nothing}', '{}');
! 42P01
SELECT * FROM pg_get_object_address('trigger', '{t,nothing}', '{}');
! 42704
SELECT * FROM pg_get_object_address('table', '{}', '{}');
! 22023

CREATE ROLE catalog_functions_reader;
= CREATE ROLE
SET ROLE catalog_functions_reader;
= SET
SELECT * FROM pg_config();
! 42501
SELECT * FROM pg_hba_file_rules();
! 42501
SELECT pg_reload_conf();
! 42501
SELECT pg_stat_reset_shared('wal');
! 42501
SELECT * FROM pg_sequence_parameters('s'::regclass);
! 42501
RESET ROLE;
= RESET
DROP ROLE catalog_functions_reader;
= DROP ROLE
