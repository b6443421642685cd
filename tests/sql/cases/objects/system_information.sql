CREATE TABLE owners (id bigint PRIMARY KEY, code varchar(5) UNIQUE);
= CREATE TABLE
CREATE TABLE pets (id int GENERATED ALWAYS AS IDENTITY, owner int REFERENCES owners, code varchar(5) REFERENCES owners (code), tags text[]);
= CREATE TABLE
CREATE INDEX by_owner ON pets (owner DESC, code);
= CREATE INDEX
CREATE VIEW codes AS SELECT DISTINCT code FROM pets WHERE owner > 0;
= CREATE VIEW
GRANT SELECT, UPDATE ON owners TO PUBLIC;
= GRANT

-- Operators, casts and aggregates.
SELECT conname, conpfeqop, conppeqop, conffeqop::regoperator[] FROM pg_constraint WHERE connamespace = 'public'::regnamespace;
: conname name | conpfeqop oid[] | conppeqop oid[] | conffeqop regoperator[]
| owners_id_not_null | NULL | NULL | NULL
| owners_pkey | NULL | NULL | NULL
| owners_code_key | NULL | NULL | NULL
| pets_id_not_null | NULL | NULL | NULL
| pets_owner_fkey | {416} | {410} | {"=(integer,integer)"}
| pets_code_fkey | {98} | {98} | {"=(text,text)"}
SELECT oprname, oprkind, oprresult::regtype, oprcom::regoperator, oprnegate::regoperator FROM pg_operator
  WHERE oprleft = 23 AND oprright = 23 AND oprname IN ('<', '=', '/');
: oprname name | oprkind "char" | oprresult regtype | oprcom regoperator | oprnegate regoperator
| / | b | integer | 0 | 0
| < | b | boolean | >(integer,integer) | >=(integer,integer)
| = | b | boolean | =(integer,integer) | <>(integer,integer)
SELECT casttarget::regtype, castcontext, castmethod FROM pg_cast WHERE castsource = 'float4'::regtype;
: casttarget regtype | castcontext "char" | castmethod "char"
| bigint | a | f
| smallint | a | f
| integer | a | f
| double precision | i | f
| numeric | a | f
SELECT aggfnoid, aggkind FROM pg_aggregate JOIN pg_proc p ON p.oid = aggfnoid WHERE proname = 'bool_and';
: aggfnoid regproc | aggkind "char"
| bool_and | n
SELECT amopstrategy, amopopr::regoperator FROM pg_amop WHERE amoplefttype = 'uuid'::regtype AND amopmethod = 403;
: amopstrategy smallint | amopopr regoperator
| 1 | <(uuid,uuid)
| 2 | <=(uuid,uuid)
| 3 | =(uuid,uuid)
| 4 | >=(uuid,uuid)
| 5 | >(uuid,uuid)

-- Statistics.
INSERT INTO owners SELECT n, CASE WHEN n <= 2 THEN n END FROM generate_series(1, 4) n;
= INSERT 0 4
SELECT relpages, age(relfrozenxid) < 1000, pg_typeof(relminmxid) FROM pg_class WHERE relname = 'owners';
: relpages integer | ?column? boolean | pg_typeof regtype
| 0 | t | xid
ANALYZE owners;
= ANALYZE
SELECT relpages > 0, reltuples FROM pg_class WHERE relname = 'owners';
: ?column? boolean | reltuples real
| t | 4
SELECT attname, null_frac, n_distinct FROM pg_stats WHERE tablename = 'owners';
: attname name | null_frac real | n_distinct real
| id | 0 | -1
| code | 0.5 | -0.5
SELECT relname, indexrelname FROM pg_stat_user_indexes;
: relname name | indexrelname name
| owners | owners_pkey
| owners | owners_code_key
| pets | by_owner
SELECT relname FROM pg_statio_all_tables WHERE schemaname = 'public';
: relname name
| pets
| owners
PREPARE twice (int) AS SELECT 2 * $1;
= PREPARE
SELECT name, statement, parameter_types, from_sql FROM pg_prepared_statements;
: name text | statement text | parameter_types regtype[] | from_sql boolean
| twice | PREPARE twice (int) AS SELECT 2 * $1 | {integer} | t
DEALLOCATE twice;
= DEALLOCATE
SELECT count(*) FROM pg_prepared_statements;
: count bigint
| 0
SELECT pg_try_advisory_lock(-2), pg_try_advisory_lock_shared(3, 4);
: pg_try_advisory_lock boolean | pg_try_advisory_lock_shared boolean
| t | t
SELECT classid, objid, objsubid, mode, granted FROM pg_locks WHERE locktype = 'advisory';
: classid oid | objid oid | objsubid smallint | mode text | granted boolean
| 4294967295 | 4294967294 | 1 | ExclusiveLock | t
| 3 | 4 | 2 | ShareLock | t

-- information_schema.
SELECT column_name, character_octet_length, dtd_identifier, identity_maximum, identity_cycle, domain_schema
  FROM information_schema.columns WHERE table_name = 'pets';
: column_name name | character_octet_length integer | dtd_identifier name | identity_maximum character varying | identity_cycle character varying | domain_schema name
| id | NULL | 1 | 2147483647 | NO | NULL
| owner | NULL | 2 | NULL | NO | NULL
| code | 20 | 3 | NULL | NO | NULL
| tags | NULL | 4 | NULL | NO | NULL
SELECT grantee = 'PUBLIC', privilege_type, is_grantable, with_hierarchy FROM information_schema.role_table_grants WHERE table_name = 'owners';
: ?column? boolean | privilege_type character varying | is_grantable character varying | with_hierarchy character varying
| f | INSERT | YES | NO
| f | SELECT | YES | YES
| f | UPDATE | YES | NO
| f | DELETE | YES | NO
| f | TRUNCATE | YES | NO
| f | REFERENCES | YES | NO
| f | TRIGGER | YES | NO
| t | SELECT | NO | YES
| t | UPDATE | NO | NO
SELECT column_name, privilege_type FROM information_schema.column_privileges WHERE table_name = 'owners' AND grantee = 'PUBLIC';
: column_name name | privilege_type character varying
| id | UPDATE
| id | SELECT
| code | UPDATE
| code | SELECT
SELECT table_name, constraint_name FROM information_schema.constraint_table_usage WHERE table_schema = 'public';
: table_name name | constraint_name name
| owners | owners_pkey
| owners | owners_code_key
| owners | pets_owner_fkey
| owners | pets_code_fkey
SELECT table_name, column_name FROM information_schema.view_column_usage WHERE view_name = 'codes';
: table_name name | column_name name
| pets | code
| pets | owner
SELECT table_name FROM information_schema.view_table_usage WHERE view_name = 'codes';
: table_name name
| pets
SELECT collection_type_identifier, data_type, udt_name FROM information_schema.element_types WHERE object_name = 'pets';
: collection_type_identifier name | data_type character varying | udt_name name
| 4 | text | text
SELECT routine_type, r.data_type, is_deterministic, ordinal_position, p.udt_name FROM information_schema.routines r
  JOIN information_schema.parameters p USING (specific_name) WHERE routine_name = 'split_part';
: routine_type character varying | data_type character varying | is_deterministic character varying | ordinal_position integer | udt_name name
| FUNCTION | text | YES | 1 | text
| FUNCTION | text | YES | 2 | text
| FUNCTION | text | YES | 3 | int4
SELECT information_schema._pg_char_max_length(1043, 9), information_schema._pg_numeric_precision(23, -1);
: _pg_char_max_length integer | _pg_numeric_precision integer
| 5 | 32

-- Privileges.
SELECT has_column_privilege('public', 'owners', 'code', 'update'), has_column_privilege('public', 'pets', 1::int2, 'select'),
  has_column_privilege('pets', 9::int2, 'select'), has_any_column_privilege('pets'::regclass, 'insert');
: has_column_privilege boolean | has_column_privilege boolean | has_column_privilege boolean | has_any_column_privilege boolean
| t | f | NULL | t
SELECT has_column_privilege('pets', 'nothing', 'select');
! 42703
SELECT has_any_column_privilege('pets', 'delete');
! 22023
SELECT has_function_privilege('public', 'pi()', 'execute'), has_type_privilege('public', 'int', 'usage with grant option'),
  has_tablespace_privilege('pg_default', 'create'), has_tablespace_privilege('public', 'pg_default', 'create');
: has_function_privilege boolean | has_type_privilege boolean | has_tablespace_privilege boolean | has_tablespace_privilege boolean
| t | f | t | f
SELECT has_server_privilege('nowhere', 'usage');
! 42704
SELECT grantor = relowner, grantee = 0, privilege_type, is_grantable FROM pg_class, aclexplode(relacl) WHERE relname = 'owners';
: ?column? boolean | ?column? boolean | privilege_type text | is_grantable boolean
| t | f | INSERT | f
| t | f | SELECT | f
| t | f | UPDATE | f
| t | f | DELETE | f
| t | f | TRUNCATE | f
| t | f | REFERENCES | f
| t | f | TRIGGER | f
| t | f | MAINTAIN | f
| t | t | SELECT | f
| t | t | UPDATE | f

-- Properties and sizes.
SELECT n, p, pg_index_column_has_property('by_owner', n, p) FROM generate_series(1, 3) n, unnest('{desc,nulls_first,other}'::text[]) p;
: n integer | p text | pg_index_column_has_property boolean
| 1 | desc | t
| 1 | nulls_first | t
| 1 | other | NULL
| 2 | desc | f
| 2 | nulls_first | f
| 2 | other | NULL
| 3 | desc | NULL
| 3 | nulls_first | NULL
| 3 | other | NULL
SELECT pg_relation_is_updatable('pets', false), pg_relation_is_updatable('codes', false), pg_get_replica_identity_index('owners'),
  row_security_active('pets'), pg_indexam_has_property(403, 'can_order'), pg_relation_size('pets', 'vm');
: pg_relation_is_updatable integer | pg_relation_is_updatable integer | pg_get_replica_identity_index regclass | row_security_active boolean | pg_indexam_has_property boolean | pg_relation_size bigint
| 28 | 0 | owners_pkey | f | t | 0
SELECT pg_size_bytes('1.5 GB'), pg_size_bytes(' -1e3kb '), pg_size_bytes('12'), pg_size_bytes('1 bytes');
: pg_size_bytes bigint | pg_size_bytes bigint | pg_size_bytes bigint | pg_size_bytes bigint
| 1610612736 | -1024000 | 12 | 1
SELECT pg_size_bytes('1 XB');
! 22023
SELECT pg_size_bytes('1e100');
! 22003
SELECT '1/a'::pg_lsn, '1/0'::pg_lsn - '0/1'::pg_lsn, pg_current_wal_lsn() > '0/0', pg_last_wal_replay_lsn();
: pg_lsn pg_lsn | ?column? numeric | ?column? boolean | pg_last_wal_replay_lsn pg_lsn
| 1/A | 4294967295 | t | NULL
SELECT '1'::pg_lsn;
! 22P02
CREATE VIEW doubled AS SELECT id, 2 * id AS twice FROM owners;
= CREATE VIEW
SELECT pg_relation_is_updatable('doubled', false), pg_column_is_updatable('doubled', 2::int2, false);
: pg_relation_is_updatable integer | pg_column_is_updatable boolean
| 28 | f

-- Cursors.
DECLARE kept SCROLL CURSOR WITH HOLD FOR SELECT 1;
= DECLARE CURSOR
SELECT name, statement, is_holdable, is_binary, is_scrollable FROM pg_cursors WHERE name <> '';
: name text | statement text | is_holdable boolean | is_binary boolean | is_scrollable boolean
| kept | DECLARE kept SCROLL CURSOR WITH HOLD FOR SELECT 1 | t | f | t
CLOSE kept;
= CLOSE CURSOR
SELECT count(*) FROM pg_cursors WHERE name <> '';
: count bigint
| 0
