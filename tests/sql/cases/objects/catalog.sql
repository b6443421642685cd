-- pg_catalog, information_schema and COMMENT.
CREATE SCHEMA s;
= CREATE SCHEMA
CREATE TYPE mood AS ENUM ('sad', 'ok');
= CREATE TYPE
CREATE TABLE s.parents (a integer, b text, code uuid UNIQUE, PRIMARY KEY (b, a));
= CREATE TABLE
CREATE TABLE kids (
  id serial PRIMARY KEY, "Name" varchar(20) NOT NULL DEFAULT 'it''s', age smallint DEFAULT 3 CHECK (age > 0), pay numeric(8, 2) DEFAULT 1.50,
  born timestamptz(3) DEFAULT now(), tags text[], feel mood DEFAULT 'ok', flag boolean DEFAULT true, debt integer DEFAULT -1, initial char(2),
  a integer, b text, code uuid REFERENCES s.parents (code) ON UPDATE CASCADE ON DELETE SET NULL,
  CONSTRAINT of_parent FOREIGN KEY (b, a) REFERENCES s.parents DEFERRABLE INITIALLY DEFERRED, UNIQUE (a, age) DEFERRABLE);
= CREATE TABLE
CREATE TABLE plain (id bigint GENERATED ALWAYS AS IDENTITY (START WITH 5), day date, ratio float8);
= CREATE TABLE
CREATE INDEX mixed ON kids (age DESC, a NULLS FIRST, debt DESC NULLS LAST, b text_pattern_ops);
= CREATE INDEX
CREATE UNIQUE INDEX computed ON kids (lower(b), (a + 1)) WHERE debt > 0;
= CREATE INDEX
CREATE VIEW names AS SELECT id, "Name", pay * 2 AS twice FROM kids;
= CREATE VIEW
CREATE SEQUENCE s.numbers;
= CREATE SEQUENCE
SELECT nspname, relname, relkind, relnatts, relhasindex, relchecks, relpersistence, pg_table_is_visible(c.oid)
  FROM pg_catalog.pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname IN ('public', 's') ORDER BY 1, 2;
: nspname name | relname name | relkind "char" | relnatts smallint | relhasindex boolean | relchecks smallint | relpersistence "char" | pg_table_is_visible boolean
| public | computed | i | 2 | f | 0 | p | t
| public | kids | r | 13 | t | 1 | p | t
| public | kids_a_age_key | i | 2 | f | 0 | p | t
| public | kids_id_seq | S | 3 | f | 0 | p | t
| public | kids_pkey | i | 1 | f | 0 | p | t
| public | mixed | i | 4 | f | 0 | p | t
| public | names | v | 3 | f | 0 | p | t
| public | plain | r | 3 | f | 0 | p | t
| public | plain_id_seq | S | 3 | f | 0 | p | t
| s | numbers | S | 3 | f | 0 | p | f
| s | parents | r | 3 | t | 0 | p | f
| s | parents_code_key | i | 1 | f | 0 | p | f
| s | parents_pkey | i | 2 | f | 0 | p | f
SELECT attnum, attname, format_type(atttypid, atttypmod), atttypmod, attlen, attnotnull, atthasdef, attcollation, pg_get_expr(adbin, adrelid)
  FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = 'kids'::regclass AND attnum > 0 ORDER BY 1;
: attnum smallint | attname name | format_type text | atttypmod integer | attlen smallint | attnotnull boolean | atthasdef boolean | attcollation oid | pg_get_expr text
| 1 | id | integer | -1 | 4 | t | t | 0 | nextval('kids_id_seq'::regclass)
| 2 | Name | character varying(20) | 24 | -1 | t | t | 100 | 'it''s'::character varying
| 3 | age | smallint | -1 | 2 | f | t | 0 | 3
| 4 | pay | numeric(8,2) | 524294 | -1 | f | t | 0 | 1.50
| 5 | born | timestamp(3) with time zone | 3 | 8 | f | t | 0 | now()
| 6 | tags | text[] | -1 | -1 | f | f | 100 | NULL
| 7 | feel | mood | -1 | 4 | f | t | 0 | 'ok'::mood
| 8 | flag | boolean | -1 | 1 | f | t | 0 | true
| 9 | debt | integer | -1 | 4 | f | t | 0 | '-1'::integer
| 10 | initial | character(2) | 6 | -1 | f | f | 100 | NULL
| 11 | a | integer | -1 | 4 | f | f | 0 | NULL
| 12 | b | text | -1 | -1 | f | f | 100 | NULL
| 13 | code | uuid | -1 | 16 | f | f | 0 | NULL
SELECT attname, atttypid::regtype, attidentity FROM pg_attribute WHERE attrelid IN ('plain'::regclass, 'names'::regclass) AND attnum > 0 ORDER BY 1, 3;
: attname name | atttypid regtype | attidentity "char"
| Name | character varying | ""
| day | date | ""
| id | integer | ""
| id | bigint | a
| ratio | double precision | ""
| twice | numeric | ""
SELECT conname, contype, conrelid::regclass, confrelid::regclass, conindid::regclass, conkey, confkey, confupdtype, confdeltype, condeferrable, condeferred,
  pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE connamespace IN ('public'::regnamespace, 's'::regnamespace) ORDER BY 1;
: conname name | contype "char" | conrelid regclass | confrelid regclass | conindid regclass | conkey smallint[] | confkey smallint[] | confupdtype "char" | confdeltype "char" | condeferrable boolean | condeferred boolean | pg_get_constraintdef text | pg_get_constraintdef text
| kids_Name_not_null | n | kids | - | - | {2} | NULL | " " | " " | f | f | NOT NULL "Name" | NOT NULL "Name"
| kids_a_age_key | u | kids | - | kids_a_age_key | {11,3} | NULL | " " | " " | t | f | UNIQUE (a, age) DEFERRABLE | UNIQUE (a, age) DEFERRABLE
| kids_age_check | c | kids | - | - | {3} | NULL | " " | " " | f | f | CHECK ((age > 0)) | CHECK (age > 0)
| kids_code_fkey | f | kids | s.parents | s.parents_code_key | {13} | {3} | c | n | f | f | FOREIGN KEY (code) REFERENCES s.parents(code) ON UPDATE CASCADE ON DELETE SET NULL | FOREIGN KEY (code) REFERENCES s.parents(code) ON UPDATE CASCADE ON DELETE SET NULL
| kids_id_not_null | n | kids | - | - | {1} | NULL | " " | " " | f | f | NOT NULL id | NOT NULL id
| kids_pkey | p | kids | - | kids_pkey | {1} | NULL | " " | " " | f | f | PRIMARY KEY (id) | PRIMARY KEY (id)
| of_parent | f | kids | s.parents | s.parents_pkey | {12,11} | {2,1} | a | a | t | t | FOREIGN KEY (b, a) REFERENCES s.parents(b, a) DEFERRABLE INITIALLY DEFERRED | FOREIGN KEY (b, a) REFERENCES s.parents(b, a) DEFERRABLE INITIALLY DEFERRED
| parents_a_not_null | n | s.parents | - | - | {1} | NULL | " " | " " | f | f | NOT NULL a | NOT NULL a
| parents_b_not_null | n | s.parents | - | - | {2} | NULL | " " | " " | f | f | NOT NULL b | NOT NULL b
| parents_code_key | u | s.parents | - | s.parents_code_key | {3} | NULL | " " | " " | f | f | UNIQUE (code) | UNIQUE (code)
| parents_pkey | p | s.parents | - | s.parents_pkey | {2,1} | NULL | " " | " " | f | f | PRIMARY KEY (b, a) | PRIMARY KEY (b, a)
| plain_id_not_null | n | plain | - | - | {1} | NULL | " " | " " | f | f | NOT NULL id | NOT NULL id
SELECT indexrelid::regclass::text, indisunique, indisprimary, indimmediate, indnatts, indkey[0], array_to_string(indoption, ' '), pg_get_expr(indpred, indrelid),
  pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 1, true) FROM pg_index WHERE indrelid = 'kids'::regclass ORDER BY 1;
: indexrelid text | indisunique boolean | indisprimary boolean | indimmediate boolean | indnatts smallint | indkey smallint | array_to_string text | pg_get_expr text | pg_get_indexdef text | pg_get_indexdef text
| computed | t | f | t | 2 | 0 | 0 0 | (debt > 0) | CREATE UNIQUE INDEX computed ON public.kids USING btree (lower(b), ((a + 1))) WHERE (debt > 0) | lower(b)
| kids_a_age_key | t | f | f | 2 | 11 | 0 0 | NULL | CREATE UNIQUE INDEX kids_a_age_key ON public.kids USING btree (a, age) | a
| kids_pkey | t | t | t | 1 | 1 | 0 | NULL | CREATE UNIQUE INDEX kids_pkey ON public.kids USING btree (id) | id
| mixed | f | f | t | 4 | 3 | 3 2 1 0 | NULL | CREATE INDEX mixed ON public.kids USING btree (age DESC, a NULLS FIRST, debt DESC NULLS LAST, b text_pattern_ops) | age
ALTER TABLE kids RENAME age TO "Years";
= ALTER TABLE
ALTER TABLE kids RENAME debt TO owed;
= ALTER TABLE
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'kids_age_check';
: pg_get_constraintdef text
| CHECK (("Years" > 0))
SELECT indexdef FROM pg_indexes WHERE indexname = 'computed';
: indexdef text
| CREATE UNIQUE INDEX computed ON public.kids USING btree (lower(b), ((a + 1))) WHERE (owed > 0)
SELECT schemaname, tablename, hasindexes FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2;
: schemaname name | tablename name | hasindexes boolean
| public | kids | t
| public | plain | f
| s | parents | t
SELECT viewname FROM pg_views WHERE schemaname = 'public';
: viewname name
| names
SELECT typname, typtype, typcategory, typlen, typelem::regtype, typarray::regtype, typispreferred FROM pg_type
  WHERE typname IN ('int4', '_int4', 'text', 'mood', '_mood', 'timestamptz', 'uuid', 'name', 'char') ORDER BY 1;
: typname name | typtype "char" | typcategory "char" | typlen smallint | typelem regtype | typarray regtype | typispreferred boolean
| _int4 | b | A | -1 | integer | - | f
| _mood | b | A | -1 | mood | - | f
| char | b | Z | 1 | - | "\"char\"[]" | f
| int4 | b | N | 4 | - | integer[] | f
| mood | e | E | 4 | - | mood[] | f
| name | b | S | 64 | "\"char\"" | name[] | f
| text | b | S | -1 | - | text[] | t
| timestamptz | b | D | 8 | - | timestamp with time zone[] | t
| uuid | b | U | 16 | - | uuid[] | f
SELECT objid::regclass::text, refobjid::regclass, refobjsubid, deptype FROM pg_depend JOIN pg_class ON oid = objid WHERE relkind = 'S' AND refobjsubid > 0 ORDER BY 1;
: objid text | refobjid regclass | refobjsubid integer | deptype "char"
| kids_id_seq | kids | 1 | a
| plain_id_seq | plain | 1 | i
SELECT setting FROM pg_settings WHERE name = 'search_path';
: setting text
| "\"$user\", public"

-- Names as values.
SELECT 'pg_class'::regclass::oid, 1259::regclass, 'S.Parents'::regclass, '"kids"'::regclass, 0::regclass, 4000000000::regclass, to_regclass('nowhere.t');
: oid oid | regclass regclass | regclass regclass | regclass regclass | regclass regclass | regclass regclass | to_regclass regclass
| 1259 | pg_class | s.parents | kids | - | 4000000000 | NULL
SELECT 'missing'::regclass;
! 42P01
SELECT 'nowhere.t'::regclass;
! 42P01
SELECT 'a b'::regclass;
! 42602
SELECT 'int'::regtype, 'varchar(3)[]'::regtype, 'mood'::regtype, 'timestamptz'::regtype::oid, 25::regtype, to_regtype('missing'), to_regtype('bpchar');
: regtype regtype | regtype regtype | regtype regtype | oid oid | regtype regtype | to_regtype regtype | to_regtype regtype
| integer | character varying[] | mood | 1184 | text | NULL | character
SELECT 'missing'::regtype;
! 42704
SELECT 'missing'::regnamespace;
! 3F000
SELECT format_type(1700, 655366), format_type(1043, NULL), format_type(1042, -1), format_type(1042, NULL), format_type(1184, 2), format_type(7, 1), format_type(NULL, 1);
: format_type text | format_type text | format_type text | format_type text | format_type text | format_type text | format_type text
| numeric(10,2) | character varying | bpchar | character | timestamp(2) with time zone | ??? | NULL
SELECT 1::oid = 1, 5::oid::integer, (-1)::oid, max(x) FROM (VALUES (3::oid), (9)) v (x);
: ?column? boolean | int4 integer | oid oid | max oid
| t | 5 | 4294967295 | 9
SELECT 'abc'::"char", 'abc'::name || 'd', 'r'::"char" = ANY (ARRAY['r', 'p']), 'x'::name = 'x'::varchar, upper('a'::name), pg_typeof(1) = 'integer'::regtype;
: char "char" | ?column? text | ?column? boolean | ?column? boolean | upper text | ?column? boolean
| a | abcd | t | t | A | t
@ ["kids"]
SELECT count(*) FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0;
: count bigint
| 13
SELECT pg_table_is_visible(1), pg_get_viewdef(1), pg_get_indexdef(1), pg_get_constraintdef(1), pg_type_is_visible('mood'::regtype);
: pg_table_is_visible boolean | pg_get_viewdef text | pg_get_indexdef text | pg_get_constraintdef text | pg_type_is_visible boolean
| NULL | NULL | NULL | NULL | t

SELECT table_schema, table_name, table_type FROM information_schema.tables WHERE table_schema IN ('public', 's') ORDER BY 1, 2;
: table_schema name | table_name name | table_type character varying
| public | kids | BASE TABLE
| public | names | VIEW
| public | plain | BASE TABLE
| s | parents | BASE TABLE
SELECT column_name, ordinal_position, column_default, is_nullable, data_type, character_maximum_length, numeric_precision, numeric_precision_radix, numeric_scale,
  datetime_precision, udt_schema, udt_name, is_identity, identity_generation, identity_start
  FROM information_schema.columns WHERE table_name IN ('kids', 'plain') ORDER BY table_name, 2;
: column_name name | ordinal_position integer | column_default character varying | is_nullable character varying | data_type character varying | character_maximum_length integer | numeric_precision integer | numeric_precision_radix integer | numeric_scale integer | datetime_precision integer | udt_schema name | udt_name name | is_identity character varying | identity_generation character varying | identity_start character varying
| id | 1 | nextval('kids_id_seq'::regclass) | NO | integer | NULL | 32 | 2 | 0 | NULL | pg_catalog | int4 | NO | NULL | NULL
| Name | 2 | 'it''s'::character varying | NO | character varying | 20 | NULL | NULL | NULL | NULL | pg_catalog | varchar | NO | NULL | NULL
| Years | 3 | 3 | YES | smallint | NULL | 16 | 2 | 0 | NULL | pg_catalog | int2 | NO | NULL | NULL
| pay | 4 | 1.50 | YES | numeric | NULL | 8 | 10 | 2 | NULL | pg_catalog | numeric | NO | NULL | NULL
| born | 5 | now() | YES | timestamp with time zone | NULL | NULL | NULL | NULL | 3 | pg_catalog | timestamptz | NO | NULL | NULL
| tags | 6 | NULL | YES | ARRAY | NULL | NULL | NULL | NULL | NULL | pg_catalog | _text | NO | NULL | NULL
| feel | 7 | 'ok'::mood | YES | USER-DEFINED | NULL | NULL | NULL | NULL | NULL | public | mood | NO | NULL | NULL
| flag | 8 | true | YES | boolean | NULL | NULL | NULL | NULL | NULL | pg_catalog | bool | NO | NULL | NULL
| owed | 9 | '-1'::integer | YES | integer | NULL | 32 | 2 | 0 | NULL | pg_catalog | int4 | NO | NULL | NULL
| initial | 10 | NULL | YES | character | 2 | NULL | NULL | NULL | NULL | pg_catalog | bpchar | NO | NULL | NULL
| a | 11 | NULL | YES | integer | NULL | 32 | 2 | 0 | NULL | pg_catalog | int4 | NO | NULL | NULL
| b | 12 | NULL | YES | text | NULL | NULL | NULL | NULL | NULL | pg_catalog | text | NO | NULL | NULL
| code | 13 | NULL | YES | uuid | NULL | NULL | NULL | NULL | NULL | pg_catalog | uuid | NO | NULL | NULL
| id | 1 | NULL | NO | bigint | NULL | 64 | 2 | 0 | NULL | pg_catalog | int8 | YES | ALWAYS | 5
| day | 2 | NULL | YES | date | NULL | NULL | NULL | NULL | 0 | pg_catalog | date | NO | NULL | NULL
| ratio | 3 | NULL | YES | double precision | NULL | 53 | 2 | NULL | NULL | pg_catalog | float8 | NO | NULL | NULL
SELECT constraint_name, table_name, constraint_type, is_deferrable, initially_deferred FROM information_schema.table_constraints
  WHERE table_schema IN ('public', 's') AND constraint_name NOT LIKE '%not_null' ORDER BY 1;
: constraint_name name | table_name name | constraint_type character varying | is_deferrable character varying | initially_deferred character varying
| kids_a_age_key | kids | UNIQUE | YES | NO
| kids_age_check | kids | CHECK | NO | NO
| kids_code_fkey | kids | FOREIGN KEY | NO | NO
| kids_pkey | kids | PRIMARY KEY | NO | NO
| of_parent | kids | FOREIGN KEY | YES | YES
| parents_code_key | parents | UNIQUE | NO | NO
| parents_pkey | parents | PRIMARY KEY | NO | NO
SELECT constraint_name, column_name, ordinal_position, position_in_unique_constraint FROM information_schema.key_column_usage WHERE table_name = 'kids' ORDER BY 1, 3;
: constraint_name name | column_name name | ordinal_position integer | position_in_unique_constraint integer
| kids_a_age_key | a | 1 | NULL
| kids_a_age_key | Years | 2 | NULL
| kids_code_fkey | code | 1 | 1
| kids_pkey | id | 1 | NULL
| of_parent | b | 1 | 1
| of_parent | a | 2 | 2
SELECT constraint_name, table_name, column_name FROM information_schema.constraint_column_usage WHERE constraint_schema = 'public' ORDER BY 1, 3;
: constraint_name name | table_name name | column_name name
| kids_Name_not_null | kids | Name
| kids_a_age_key | kids | Years
| kids_a_age_key | kids | a
| kids_age_check | kids | Years
| kids_code_fkey | parents | code
| kids_id_not_null | kids | id
| kids_pkey | kids | id
| of_parent | parents | a
| of_parent | parents | b
| plain_id_not_null | plain | id
SELECT constraint_name, unique_constraint_schema, unique_constraint_name, match_option, update_rule, delete_rule FROM information_schema.referential_constraints ORDER BY 1;
: constraint_name name | unique_constraint_schema name | unique_constraint_name name | match_option character varying | update_rule character varying | delete_rule character varying
| kids_code_fkey | s | parents_code_key | NONE | CASCADE | SET NULL
| of_parent | s | parents_pkey | NONE | NO ACTION | NO ACTION
SELECT check_clause FROM information_schema.check_constraints WHERE constraint_name = 'kids_age_check';
: check_clause character varying
| ("Years" > 0)
SELECT schema_name FROM information_schema.schemata WHERE schema_name <> 'pg_toast' ORDER BY 1;
: schema_name name
| information_schema
| pg_catalog
| public
| s
SELECT sequence_schema, sequence_name, data_type, start_value, maximum_value, cycle_option FROM information_schema.sequences ORDER BY 1, 2;
: sequence_schema name | sequence_name name | data_type character varying | start_value character varying | maximum_value character varying | cycle_option character varying
| public | kids_id_seq | integer | 1 | 2147483647 | NO
| s | numbers | bigint | 1 | 9223372036854775807 | NO
SELECT * FROM tables;
! 42P01

COMMENT ON TABLE kids IS 'All kids';
= COMMENT
COMMENT ON COLUMN public.kids."Name" IS 'Given name';
= COMMENT
COMMENT ON VIEW names IS 'A view';
= COMMENT
COMMENT ON COLUMN names.twice IS 'Doubled';
= COMMENT
COMMENT ON INDEX mixed IS 'An index';
= COMMENT
COMMENT ON INDEX kids_pkey IS 'The index of the key';
= COMMENT
COMMENT ON CONSTRAINT kids_pkey ON kids IS 'The key';
= COMMENT
COMMENT ON CONSTRAINT of_parent ON kids IS 'A foreign key';
= COMMENT
COMMENT ON CONSTRAINT kids_age_check ON kids IS E'A\tcheck';
= COMMENT
COMMENT ON SEQUENCE s.numbers IS 'Numbers';
= COMMENT
COMMENT ON SEQUENCE kids_id_seq IS 'Ids';
= COMMENT
COMMENT ON SCHEMA s IS 'A schema';
= COMMENT
COMMENT ON TYPE mood IS 'A type';
= COMMENT
COMMENT ON TABLE names IS 'x';
! 42809
COMMENT ON TABLE missing IS 'x';
! 42P01
COMMENT ON INDEX missing IS 'x';
! 42P01
COMMENT ON COLUMN kids.missing IS 'x';
! 42703
COMMENT ON COLUMN kids IS 'x';
! 42601
COMMENT ON CONSTRAINT mixed ON kids IS 'x';
! 42704
ALTER TABLE kids RENAME CONSTRAINT of_parent TO parent;
= ALTER TABLE
ALTER TABLE kids ALTER flag DROP DEFAULT, ALTER flag TYPE text;
= ALTER TABLE
SELECT description, classoid::regclass, objsubid FROM pg_description WHERE objoid >= 16384 ORDER BY 1;
: description text | classoid regclass | objsubid integer
| "A\tcheck" | pg_constraint | 0
| A foreign key | pg_constraint | 0
| A schema | pg_namespace | 0
| A type | pg_type | 0
| A view | pg_class | 0
| All kids | pg_class | 0
| An index | pg_class | 0
| Doubled | pg_class | 3
| Given name | pg_class | 2
| Ids | pg_class | 0
| Numbers | pg_class | 0
| The index of the key | pg_class | 0
| The key | pg_constraint | 0
SELECT obj_description('kids'::regclass), obj_description('kids'::regclass, 'pg_type'), obj_description('s'::regnamespace, 'pg_namespace'), col_description('kids'::regclass, 2);
: obj_description text | obj_description text | obj_description text | col_description text
| All kids | NULL | A schema | Given name
BEGIN;
= BEGIN
COMMENT ON TABLE kids IS NULL;
= COMMENT
COMMENT ON VIEW names IS '';
= COMMENT
CREATE TABLE brief (id integer);
= CREATE TABLE
SELECT obj_description('kids'::regclass), obj_description('names'::regclass), to_regclass('brief');
: obj_description text | obj_description text | to_regclass regclass
| NULL | NULL | brief
ROLLBACK;
= ROLLBACK
SELECT obj_description('kids'::regclass), obj_description('names'::regclass), to_regclass('brief');
: obj_description text | obj_description text | to_regclass regclass
| All kids | A view | NULL

-- A constraint and an index are dropped as what they were declared.
DROP INDEX kids_a_age_key;
! 2BP01
ALTER TABLE kids DROP CONSTRAINT computed;
! 42704
ALTER INDEX IF EXISTS missing RENAME TO other;
= ALTER INDEX
ALTER INDEX missing RENAME TO other;
! 42P01
SELECT current_setting('missing', true), current_setting('search_path', false);
: current_setting text | current_setting text
| NULL | "\"$user\", public"
