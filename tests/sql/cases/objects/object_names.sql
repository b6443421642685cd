-- regclass and its relatives, and their arrays.
CREATE TABLE pets (id int PRIMARY KEY, name text DEFAULT 'Rex');
= CREATE TABLE
CREATE VIEW names AS SELECT name FROM pets;
= CREATE VIEW
SELECT 'array_in(cstring,oid,integer)'::regprocedure, 'lower(text)'::regprocedure::regproc::text ~ 'lower$', 'pi()'::regprocedure;
: regprocedure regprocedure | ?column? boolean | regprocedure regprocedure
| array_in(cstring,oid,integer) | t | pi()
SELECT typname FROM pg_type WHERE typinput = 'array_in(cstring,oid,integer)'::regprocedure AND typelem = 23;
: typname name
| _int4
SELECT 'round(numeric(5, 2), int4)'::regprocedure, 0::regprocedure, to_regprocedure('lower(int)');
: regprocedure regprocedure | regprocedure regprocedure | to_regprocedure regprocedure
| round(numeric,integer) | - | NULL
SELECT 'lower'::regprocedure;
! 22P02
SELECT 'lower(int)'::regprocedure;
! 42883
SELECT '=(int,int)'::regoperator, '=(int,int)'::regoperator::oid, '-(NONE,int8)'::regoperator, '||/'::regoper, 96::regoper;
: regoperator regoperator | oid oid | regoperator regoperator | regoper regoper | regoper regoper
| =(integer,integer) | 96 | -(NONE,bigint) | "||/" | pg_catalog.=
SELECT '+'::regoper;
! 42725
SELECT to_regoper('+'), to_regoperator('+(text,text)'), 0::regoper;
: to_regoper regoper | to_regoperator regoperator | regoper regoper
| NULL | NULL | 0
SELECT current_user::regrole::text = current_user, to_regrole('nobody_at_all'), '-'::regrole;
: ?column? boolean | to_regrole regrole | regrole regrole
| t | NULL | -
SELECT 'nobody_at_all'::regrole;
! 42704
SELECT 'a.b'::regrole;
! 42602
SELECT '"POSIX"'::regcollation, 950::regcollation, to_regcollation('nowhere');
: regcollation regcollation | regcollation regcollation | to_regcollation regcollation
| "\"POSIX\"" | "\"C\"" | NULL
SELECT 'nowhere'::regconfig;
! 42704
SELECT '{int,int8,NULL,"character varying"}'::regtype[], ARRAY[16, 25]::regtype[], ARRAY['pets', 'names']::regclass[];
: regtype regtype[] | array regtype[] | array regclass[]
| {integer,bigint,NULL,"character varying"} | {boolean,text} | {pets,names}
SELECT '23 25'::oidvector::regtype[]::text[], '{}'::regtype[], '{int}'::regtype[]::oid[], oidvectortypes('23 1043');
: text text[] | regtype regtype[] | oid oid[] | oidvectortypes text
| [0:1]={integer,text} | {} | {23} | integer, character varying
SELECT attname FROM pg_attribute WHERE attrelid = 'pets'::regclass AND atttypid = ANY ('{int,int8,int2}'::regtype[]);
: attname name
| id
SELECT '{nothing}'::regtype[];
! 42704

-- Pseudo-types and row types.
SELECT 'trigger'::regtype::oid, 'void'::regtype, 2283::regtype, '"any"'::regtype, 'pets'::regtype, 'public.names[]'::regtype;
: oid oid | regtype regtype | regtype regtype | regtype regtype | regtype regtype | regtype regtype
| 2279 | void | anyelement | "\"any\"" | pets | names[]
SELECT relname, typname, typtype, typcategory, typrelid = c.oid, format_type(typarray, NULL), pg_type_is_visible(t.oid)
  FROM pg_class c LEFT JOIN pg_type t ON t.oid = reltype WHERE relnamespace = 'public'::regnamespace;
: relname name | typname name | typtype "char" | typcategory "char" | ?column? boolean | format_type text | pg_type_is_visible boolean
| pets | pets | c | C | t | pets[] | t
| pets_pkey | NULL | NULL | NULL | NULL | NULL | NULL
| names | names | c | C | t | names[] | t
SELECT typelem::regtype, typinput, typcategory FROM pg_type WHERE typname = '_pets';
: typelem regtype | typinput regproc | typcategory "char"
| pets | array_in | A
SELECT typname FROM pg_type WHERE typnamespace = 'public'::regnamespace;
: typname name
| pets
| _pets
| names
| _names
SELECT typname FROM pg_type WHERE typname LIKE '%pets';
: typname name
| pets
| _pets

-- Addresses.
SELECT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype, o.*
  FROM pg_depend, pg_identify_object(classid, objid, objsubid) o
  WHERE refobjid = 'pets'::regclass AND refclassid = 'pg_class'::regclass AND classid <> refclassid;
: pg_describe_object text | pg_describe_object text | deptype "char" | type text | schema text | name text | identity text
| type pets | table pets | i | type | public | pets | public.pets
| constraint pets_id_not_null on table pets | column id of table pets | a | table constraint | public | NULL | pets_id_not_null on public.pets
| constraint pets_pkey on table pets | column id of table pets | a | table constraint | public | NULL | pets_pkey on public.pets
| default value for column name of table pets | column name of table pets | a | default value | NULL | NULL | for public.pets.name
| rule _RETURN on view names | column name of table pets | n | rule | NULL | NULL | "\"_RETURN\" on public.names"
SELECT * FROM pg_identify_object('pg_class'::regclass, 'pets'::regclass, 2);
: type text | schema text | name text | identity text
| table column | public | pets | public.pets.name
SELECT * FROM pg_identify_object('pg_namespace'::regclass, 'public'::regnamespace, 0);
: type text | schema text | name text | identity text
| schema | NULL | public | public
SELECT * FROM pg_identify_object('pg_type'::regclass, 23, 0);
: type text | schema text | name text | identity text
| type | pg_catalog | int4 | integer
SELECT pg_describe_object('pg_proc'::regclass, 'pi()'::regprocedure, 0), pg_describe_object('pg_class'::regclass, 1, 0);
: pg_describe_object text | pg_describe_object text
| function pi() | NULL
