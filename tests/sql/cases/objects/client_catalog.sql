-- The functions, types and forms with which psql, pg_dump and drivers read the catalog.
CREATE TYPE mood AS ENUM ('sad', 'ok');
= CREATE TYPE
CREATE TABLE parents (a integer, b text, feel mood CHECK (feel <> 'sad'::mood), PRIMARY KEY (b, a));
= CREATE TABLE
CREATE TABLE kids (id serial, a integer, b text, flag boolean CHECK (flag), FOREIGN KEY (b, a) REFERENCES parents);
= CREATE TABLE
CREATE TABLE loners (a integer);
= CREATE TABLE
CREATE INDEX computed ON kids (lower(b), a DESC) WHERE a > 0;
= CREATE INDEX
CREATE VIEW names AS SELECT b FROM parents;
= CREATE VIEW
CREATE SEQUENCE numbers START 5;
= CREATE SEQUENCE

-- Vectors.
SELECT indkey, indoption, indcollation, indkey[0], indkey[1], indkey[2], indkey::int2[], 2 = ANY (indkey), array_upper(indkey, 1), indkey::text
  FROM pg_index WHERE indrelid IN ('parents'::regclass, 'kids'::regclass) ORDER BY 1;
: indkey int2vector | indoption int2vector | indcollation oidvector | indkey smallint | indkey smallint | indkey smallint | indkey smallint[] | ?column? boolean | array_upper integer | indkey text
| 0 2 | 0 3 | 100 0 | 0 | 2 | NULL | [0:1]={0,2} | t | 1 | 0 2
| 2 1 | 0 0 | 100 0 | 2 | 1 | NULL | [0:1]={2,1} | t | 1 | 2 1
SELECT k, o, n FROM pg_index, unnest(indkey, indoption) WITH ORDINALITY u (k, o, n) WHERE indexrelid = 'computed'::regclass ORDER BY n;
: k smallint | o smallint | n bigint
| 0 | 0 | 1
| 2 | 3 | 2
SELECT ' 1  2'::int2vector, ''::oidvector, '1 2'::int2vector = '1 2', '7 8'::oidvector::oid[];
: int2vector int2vector | oidvector oidvector | ?column? boolean | oid oid[]
| 1 2 | "" | t | [0:1]={7,8}
SELECT '1 x'::int2vector;
! 22P02
SELECT '40000'::int2vector;
! 22003
SELECT typname[0], typname[1] = 'i' FROM pg_type WHERE typname IN ('_int4', 'int4') ORDER BY typname;
: typname "char" | ?column? boolean
| _ | t
| i | f

-- tableoid.
SELECT tableoid, tableoid::regclass FROM pg_namespace WHERE nspname = 'public';
: tableoid oid | tableoid regclass
| 2615 | pg_namespace
SELECT c.tableoid, i.tableoid FROM pg_class c LEFT JOIN pg_index i ON indrelid = c.oid WHERE relname IN ('kids', 'loners') ORDER BY relname;
: tableoid oid | tableoid oid
| 1259 | 2610
| 1259 | NULL
SELECT tableoid FROM pg_class, pg_index;
! 42702
SELECT tableoid FROM (SELECT * FROM pg_am) s;
! 42703
SELECT * FROM pg_am WHERE amname IN ('heap', 'btree') ORDER BY 1;
: oid oid | amname name | amhandler regproc | amtype "char"
| 2 | heap | heap_tableam_handler | t
| 403 | btree | bthandler | i

-- Functions as values.
SELECT typname, typinput = 'pg_catalog.array_in'::regproc, typbyval, typalign, typstorage FROM pg_type
  WHERE typname IN ('_int8', '_mood', 'mood', 'bool', 'int2', 'numeric', 'interval', 'text', 'uuid', 'int2vector') ORDER BY 1;
: typname name | ?column? boolean | typbyval boolean | typalign "char" | typstorage "char"
| _int8 | t | f | d | x
| _mood | t | f | i | x
| bool | f | t | c | p
| int2 | f | t | s | p
| int2vector | f | f | i | p
| interval | f | f | d | p
| mood | f | t | i | p
| numeric | f | f | i | m
| text | f | f | i | x
| uuid | f | f | c | p
SELECT 0::regproc, 750::regproc, 'now'::regproc, to_regproc('missing'), 'enum_in'::regproc::oid;
: regproc regproc | regproc regproc | regproc regproc | to_regproc regproc | oid oid
| - | array_in | now | NULL | 3506
SELECT 'abs'::regproc;
! 42725
SELECT 'missing'::regproc;
! 42883
SELECT proname, pg_get_function_arguments(oid), pg_get_function_result(oid), pg_function_is_visible(oid), prokind, provolatile, proargtypes
  FROM pg_proc WHERE proname IN ('lpad', 'now', 'bool_and', 'concat', 'current_schemas', 'generate_subscripts') ORDER BY 1, 2;
: proname name | pg_get_function_arguments text | pg_get_function_result text | pg_function_is_visible boolean | prokind "char" | provolatile "char" | proargtypes oidvector
| bool_and | boolean | boolean | t | a | i | 16
| concat | VARIADIC "any" | text | t | f | s | 2276
| current_schemas | boolean | name[] | t | f | s | 16
| generate_subscripts | anyarray, integer | SETOF integer | t | f | i | 2277 23
| generate_subscripts | anyarray, integer, boolean | SETOF integer | t | f | i | 2277 23 16
| lpad | text, integer | text | t | f | i | 25 23
| lpad | text, integer, text | text | t | f | i | 25 23 25
| now | "" | timestamp with time zone | t | f | s | ""
SELECT pg_function_is_visible(1), pg_get_function_result(1), pg_get_triggerdef(1, true), pg_get_statisticsobjdef_columns(1), pg_get_partkeydef(1);
: pg_function_is_visible boolean | pg_get_function_result text | pg_get_triggerdef text | pg_get_statisticsobjdef_columns text | pg_get_partkeydef text
| NULL | NULL | NULL | NULL | NULL

SELECT kind, acldefault(kind::"char", 4000000)::text FROM unnest(string_to_array('c r s d f l L n p t F S T', ' ')) kind;
: kind text | acldefault text
| c | {}
| r | {4000000=arwdDxtm/4000000}
| s | {4000000=rwU/4000000}
| d | {=Tc/4000000,4000000=CTc/4000000}
| f | {=X/4000000,4000000=X/4000000}
| l | {=U/4000000,4000000=U/4000000}
| L | {4000000=rw/4000000}
| n | {4000000=UC/4000000}
| p | {4000000=sA/4000000}
| t | {4000000=C/4000000}
| F | {4000000=U/4000000}
| S | {4000000=U/4000000}
| T | {=U/4000000,4000000=U/4000000}
SELECT * FROM pg_options_to_table('{a=1,b=x=y,c}');
: option_name text | option_value text
| a | 1
| b | x=y
| c | NULL
SELECT * FROM pg_options_to_table(NULL);
: option_name text | option_value text
SELECT pg_partition_ancestors('kids') UNION ALL VALUES ('kids'::regclass);
: pg_partition_ancestors regclass
| kids
SELECT pg_relation_is_publishable('kids'), pg_relation_is_publishable('names'), pg_relation_is_publishable('pg_class'), pg_relation_is_publishable(1);
: pg_relation_is_publishable boolean | pg_relation_is_publishable boolean | pg_relation_is_publishable boolean | pg_relation_is_publishable boolean
| t | f | f | NULL
SELECT n, pg_size_pretty(n) FROM unnest('{0,10239,10240,10752,-10752,10485247,10485248,99999999999,9223372036854775807,-9223372036854775808}'::int8[]) n;
: n bigint | pg_size_pretty text
| 0 | 0 bytes
| 10239 | 10239 bytes
| 10240 | 10 kB
| 10752 | 11 kB
| -10752 | -11 kB
| 10485247 | 10239 kB
| 10485248 | 10 MB
| 99999999999 | 93 GB
| 9223372036854775807 | 8192 PB
| -9223372036854775808 | -8192 PB
SELECT pg_size_pretty(1.5), pg_size_pretty(20000.5);
: pg_size_pretty text | pg_size_pretty text
| 1.5 bytes | 20 kB
INSERT INTO parents SELECT n, repeat('x', 100), 'ok' FROM generate_series(1, 500) n;
= INSERT 0 500
SELECT pg_table_size('parents') > 0, pg_table_size('names'), pg_table_size(1), pg_indexes_size('loners'),
  pg_total_relation_size('kids') = pg_table_size('kids') + pg_indexes_size('kids'), pg_database_size(current_database()) >= pg_table_size('parents');
: ?column? boolean | pg_table_size bigint | pg_table_size bigint | pg_indexes_size bigint | ?column? boolean | ?column? boolean
| t | 0 | NULL | 0 | t | t
SELECT pg_database_size('missing');
! 3D000

SELECT relname FROM pg_class WHERE relname OPERATOR(pg_catalog.~) '^(kids)$' COLLATE pg_catalog.default AND relname !~ '^pg_';
: relname name
| kids
SELECT relname, relhastriggers FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace ORDER BY 1;
: relname name | relhastriggers boolean
| kids | t
| loners | f
| parents | t
SELECT attname, atttypid::regtype FROM pg_attribute WHERE attrelid = 'computed'::regclass ORDER BY attnum;
: attname name | atttypid regtype
| lower | text
| a | integer
SELECT pg_get_expr(indpred, indrelid), pg_get_expr(indpred, indrelid, true) FROM pg_index WHERE indexrelid = 'computed'::regclass;
: pg_get_expr text | pg_get_expr text
| (a > 0) | a > 0
SELECT rulename, ev_type, is_instead FROM pg_rewrite WHERE ev_class = 'names'::regclass;
: rulename name | ev_type "char" | is_instead boolean
| _RETURN | 1 | t
SELECT classid::regclass::text, refclassid::regclass::text, refobjsubid, deptype FROM pg_depend
  WHERE refobjid IN ('parents'::regclass, 'names'::regclass, 'kids_id_seq'::regclass) AND classid <> 'pg_type'::regclass
  AND (classid::regclass::text, refobjsubid, deptype::text) NOT IN (('pg_class', 0, 'i'), ('pg_rewrite', 0, 'n'), ('pg_constraint', 3, 'n'));
: classid text | refclassid text | refobjsubid integer | deptype "char"
| pg_constraint | pg_class | 3 | a
| pg_constraint | pg_class | 2 | a
| pg_constraint | pg_class | 1 | a
| pg_constraint | pg_class | 1 | a
| pg_constraint | pg_class | 2 | a
| pg_attrdef | pg_class | 0 | n
| pg_constraint | pg_class | 1 | n
| pg_constraint | pg_class | 2 | n
| pg_rewrite | pg_class | 0 | i
| pg_rewrite | pg_class | 2 | n
SELECT typname, (WITH RECURSIVE chain (oid, depth) AS (SELECT t.oid, 0 UNION ALL SELECT typelem, depth + 1 FROM chain JOIN pg_type e USING (oid) WHERE typelem <> 0)
  SELECT oid::regtype FROM chain ORDER BY depth DESC LIMIT 1) FROM pg_type t WHERE typname IN ('_name', '_mood', 'text') ORDER BY 1;
: typname name | oid regtype
| _mood | mood
| _name | "\"char\""
| text | text
SELECT relname, relnatts FROM pg_class WHERE relnamespace = 'pg_catalog'::regnamespace AND relname = ANY (string_to_array(
  'pg_' || replace('am amop amproc attrdef attribute cast class collation constraint conversion database default_acl depend description enum '
  'event_trigger extension foreign_data_wrapper foreign_server foreign_table index inherits init_privs language largeobject_metadata namespace '
  'opclass operator opfamily partitioned_table policy proc publication publication_namespace publication_rel range rewrite seclabels sequence '
  'sequences settings statistic_ext subscription tables tablespace transform trigger ts_config ts_dict ts_parser ts_template type', ' ', ' pg_'), ' '));
: relname name | relnatts smallint
| pg_type | 32
| pg_foreign_table | 3
| pg_settings | 17
| pg_subscription | 18
| pg_attribute | 25
| pg_proc | 30
| pg_class | 34
| pg_attrdef | 4
| pg_constraint | 28
| pg_inherits | 4
| pg_index | 21
| pg_operator | 15
| pg_opfamily | 5
| pg_opclass | 9
| pg_am | 4
| pg_amop | 9
| pg_amproc | 6
| pg_language | 9
| pg_largeobject_metadata | 3
| pg_statistic_ext | 9
| pg_rewrite | 8
| pg_trigger | 19
| pg_event_trigger | 7
| pg_description | 4
| pg_cast | 6
| pg_enum | 4
| pg_namespace | 4
| pg_conversion | 8
| pg_depend | 7
| pg_database | 18
| pg_tablespace | 5
| pg_ts_config | 5
| pg_ts_dict | 6
| pg_ts_parser | 8
| pg_ts_template | 5
| pg_extension | 8
| pg_foreign_data_wrapper | 7
| pg_foreign_server | 8
| pg_policy | 8
| pg_default_acl | 5
| pg_init_privs | 5
| pg_collation | 12
| pg_partitioned_table | 8
| pg_range | 7
| pg_transform | 5
| pg_sequence | 8
| pg_publication | 10
| pg_publication_namespace | 3
| pg_publication_rel | 5
| pg_tables | 8
| pg_sequences | 11
| pg_seclabels | 8

-- Sequences.
SELECT sequencename, last_value FROM pg_sequences;
: sequencename name | last_value bigint
| kids_id_seq | NULL
| numbers | NULL
SELECT nextval('numbers'), nextval('numbers');
: nextval bigint | nextval bigint
| 5 | 6
SELECT sequencename, last_value FROM pg_sequences;
: sequencename name | last_value bigint
| kids_id_seq | NULL
| numbers | 6
SELECT last_value, is_called FROM public.numbers;
: last_value bigint | is_called boolean
| 6 | t

-- Definitions name their types as the search path needs, and by their present names.
ALTER TABLE parents ADD public integer, ADD mood mood DEFAULT 'ok', ADD CONSTRAINT both_named CHECK (mood <> 'sad'::public.mood);
= ALTER TABLE
ALTER TABLE parents RENAME mood TO temper;
= ALTER TABLE
ALTER TYPE mood RENAME TO feeling;
= ALTER TYPE
SET search_path = '';
= SET
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c' AND connamespace = 'public'::regnamespace;
: conname name | pg_get_constraintdef text
| parents_feel_check | CHECK ((feel <> 'sad'::public.feeling))
| kids_flag_check | CHECK (flag)
| both_named | CHECK ((temper <> 'sad'::public.feeling))
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef;
: pg_get_expr text
| nextval('public.kids_id_seq'::regclass)
| 'ok'::public.feeling
RESET search_path;
= RESET

-- An identity as a dump declares it.
CREATE TABLE dumped (id integer NOT NULL, other bigint NOT NULL, optional integer, word text NOT NULL);
= CREATE TABLE
ALTER TABLE public.dumped ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME public."Ids" START WITH 3 INCREMENT BY 2 NO MINVALUE NO MAXVALUE CACHE 1);
= ALTER TABLE
ALTER TABLE ONLY dumped ALTER other ADD GENERATED BY DEFAULT AS IDENTITY (START 7 SEQUENCE NAME numbers);
! 42P07
ALTER TABLE ONLY dumped ALTER other ADD GENERATED BY DEFAULT AS IDENTITY (START 7 SEQUENCE NAME others);
= ALTER TABLE
ALTER TABLE dumped ALTER id ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME again);
! 55000
ALTER TABLE dumped ALTER optional ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME again);
! 55000
ALTER TABLE dumped ALTER word ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME again);
! 22023
ALTER TABLE dumped ALTER other ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME again;
! 42601
INSERT INTO dumped (word) VALUES ('a'), ('b') RETURNING id, other, pg_get_serial_sequence('dumped', 'id');
: id integer | other bigint | pg_get_serial_sequence text
| 3 | 7 | public."Ids"
| 5 | 8 | public."Ids"
= INSERT 0 2
INSERT INTO dumped (id, word) VALUES (1, 'c');
! 428C9
DROP TABLE dumped;
= DROP TABLE
SELECT to_regclass('others');
: to_regclass regclass
| NULL

-- Other forms of a dump.
SELECT 'r' OPERATOR(pg_catalog.=) ANY (ARRAY['r', 'S']), 1 OPERATOR(pg_catalog.<) ALL ('{2,1}');
: ?column? boolean | ?column? boolean
| t | f
SELECT current_timestamp(0) = date_trunc('second', current_timestamp(0)), pg_typeof(localtime(2)), pg_typeof(localtimestamp(2));
: ?column? boolean | pg_typeof regtype | pg_typeof regtype
| t | time without time zone | timestamp without time zone
CREATE VIEW placeholder AS SELECT NULL::varchar(3) AS word, NULL::numeric(4, 1) AS number;
= CREATE VIEW
CREATE OR REPLACE VIEW placeholder AS SELECT b::varchar(3) AS word, a::numeric(4, 1) AS number FROM kids;
= CREATE VIEW
SELECT obj_description('public'::regnamespace, 'pg_namespace');
: obj_description text
| standard public schema
