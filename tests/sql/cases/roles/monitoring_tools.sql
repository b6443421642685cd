-- What tools for monitoring and for comparing schemas ask.
SELECT mode, granted FROM pg_locks WHERE relation = 'pg_locks'::regclass
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database());
: mode text | granted boolean
| AccessShareLock | t
SELECT count(*) FROM pg_ls_waldir() WHERE name = 'none' AND size > 0 AND modification < now();
: count bigint
| 0
SELECT * FROM pg_ls_archive_statusdir();
: name text | size bigint | modification timestamp with time zone
SELECT * FROM pg_ls_summariesdir();
: name text | size bigint | modification timestamp with time zone
SELECT spcname, name FROM pg_tablespace t, pg_ls_tmpdir(t.oid) WHERE name = 'none';
: spcname name | name text
SELECT * FROM pg_ls_tmpdir(12345);
! 42704
CREATE ROLE lister;
= CREATE ROLE
SET ROLE lister;
= SET
SELECT count(*) FROM pg_ls_waldir();
! 42501
SELECT count(*) FROM pg_ls_tmpdir();
! 42501
RESET ROLE;
= RESET
GRANT pg_monitor TO lister;
= GRANT ROLE
SET ROLE lister;
= SET
SELECT count(*) >= 0 AS listed FROM pg_ls_tmpdir();
: listed boolean
| t
RESET ROLE;
= RESET
DROP ROLE lister;
= DROP ROLE

-- A tool may rely on the order in which a type's attributes come.
CREATE TYPE shelf AS (room text, number int, is_full bool);
= CREATE TYPE
SELECT ARRAY(SELECT attname FROM pg_class c JOIN pg_attribute ON attrelid = c.oid JOIN pg_type a ON a.oid = atttypid
  WHERE c.reltype = t.oid)::text AS fields FROM pg_type t WHERE typname = 'shelf';
: fields text
| {room,number,is_full}
CREATE TABLE books (id int PRIMARY KEY);
= CREATE TABLE
SELECT relname FROM pg_class WHERE reltype = 0 AND relname LIKE 'books%' OR reltype = 'books'::regtype ORDER BY 1;
: relname name
| books
| books_pkey
SELECT count(*) FILTER (WHERE relname = 'books_pkey') FROM pg_class WHERE reltype = 0;
: count bigint
| 1
SELECT relname FROM pg_class WHERE reltype = ANY (ARRAY['books', 'shelf', 'int4']::regtype[]::oid[]) ORDER BY 1;
: relname name
| books
| shelf
