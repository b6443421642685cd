-- A session takes CACHE values at a time, and last_value is the last of them.
CREATE SEQUENCE s CACHE 3;
= CREATE SEQUENCE
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 1 | f
SELECT nextval('s'), currval('s');
: nextval bigint | currval bigint
| 1 | 1
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 3 | t
SELECT nextval('s') FROM generate_series(1, 3);
: nextval bigint
| 2
| 3
| 4
SELECT last_value FROM pg_sequences;
: last_value bigint
| 6
DISCARD SEQUENCES;
= DISCARD SEQUENCES
SELECT nextval('s');
: nextval bigint
| 7
SELECT setval('s', 50), nextval('s');
: setval bigint | nextval bigint
| 50 | 51
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 53 | t
ALTER SEQUENCE s CACHE 5000 INCREMENT 2;
= ALTER SEQUENCE
SELECT nextval('s');
: nextval bigint
| 55
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 10053 | t

-- The cache ends at the bound.
ALTER SEQUENCE s RESTART WITH 1 MAXVALUE 6;
= ALTER SEQUENCE
SELECT nextval('s');
: nextval bigint
| 1
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 5 | t
SELECT nextval('s'), nextval('s');
: nextval bigint | nextval bigint
| 3 | 5
SELECT nextval('s');
! 2200H
DROP SEQUENCE s;
= DROP SEQUENCE
CREATE SEQUENCE s INCREMENT -3 MINVALUE -10 CYCLE CACHE 3;
= CREATE SEQUENCE
SELECT nextval('s'), pg_sequence_last_value('s') FROM generate_series(1, 6);
: nextval bigint | pg_sequence_last_value bigint
| -1 | -7
| -4 | -7
| -7 | -7
| -10 | -10
| -1 | -7
| -4 | -7

CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (CACHE 10));
= CREATE TABLE
INSERT INTO t DEFAULT VALUES RETURNING id;
: id integer
| 1
= INSERT 0 1
SELECT last_value FROM t_id_seq;
: last_value bigint
| 10
TRUNCATE t RESTART IDENTITY;
= TRUNCATE TABLE
INSERT INTO t DEFAULT VALUES RETURNING id;
: id integer
| 1
= INSERT 0 1
