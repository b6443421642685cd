-- Named sequences, and those of serial and identity columns.
CREATE SEQUENCE s;
= CREATE SEQUENCE
SELECT lastval();
! 55000
SELECT currval('s');
! 55000
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 1 | f
SELECT nextval('s'), nextval('s'), currval('s'), lastval();
: nextval bigint | nextval bigint | currval bigint | lastval bigint
| 1 | 2 | 2 | 2
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 2 | t
SELECT nextval('s'::regclass), nextval('public.s'), nextval('S') FROM generate_series(1, 2);
: nextval bigint | nextval bigint | nextval bigint
| 3 | 4 | 5
| 6 | 7 | 8
SELECT setval('s', 50), nextval('s'), setval('s', 20, false), currval('s'), nextval('s');
: setval bigint | nextval bigint | setval bigint | currval bigint | nextval bigint
| 50 | 51 | 20 | 51 | 20
SELECT setval('s', 0);
! 22003
SELECT nextval('missing');
! 42P01
SELECT nextval(NULL);
: nextval bigint
| NULL
CREATE SEQUENCE s;
! 42P07
CREATE SEQUENCE IF NOT EXISTS s;
= CREATE SEQUENCE
CREATE TABLE s (id integer);
! 42P07
INSERT INTO s VALUES (1);
! 42809
BEGIN;
= BEGIN
SELECT nextval('s'), setval('s', 70);
: nextval bigint | setval bigint
| 21 | 70
ROLLBACK;
= ROLLBACK
SELECT currval('s'), nextval('s');
: currval bigint | nextval bigint
| 70 | 71
BEGIN READ ONLY;
= BEGIN
SELECT nextval('s');
! 25006
ROLLBACK;
= ROLLBACK

CREATE SEQUENCE bad INCREMENT 0;
! 22023
CREATE SEQUENCE bad MINVALUE 5 MAXVALUE 5;
! 22023
CREATE SEQUENCE bad START 0;
! 22023
CREATE SEQUENCE bad AS smallint MAXVALUE 40000;
! 22023
CREATE SEQUENCE bad AS text;
! 22023
CREATE SEQUENCE bad CACHE 0;
! 22023
CREATE SEQUENCE bad START 1 START 2;
! 42601
CREATE SEQUENCE tens INCREMENT BY 10 START WITH 5;
= CREATE SEQUENCE
SELECT nextval('tens'), nextval('tens'), setval('tens', 102), nextval('tens');
: nextval bigint | nextval bigint | setval bigint | nextval bigint
| 5 | 15 | 102 | 112
CREATE SEQUENCE down AS integer INCREMENT -3 MINVALUE -7 NO CYCLE;
= CREATE SEQUENCE
SELECT nextval('down') FROM generate_series(1, 3);
: nextval bigint
| -1
| -4
| -7
SELECT nextval('down');
! 2200H
SELECT last_value, is_called FROM down;
: last_value bigint | is_called boolean
| -7 | t
CREATE SEQUENCE wheel MINVALUE -2 MAXVALUE 6 INCREMENT 4 START 1 CYCLE;
= CREATE SEQUENCE
SELECT array_agg(nextval('wheel')) FROM generate_series(1, 9);
: array_agg bigint[]
| {1,5,-2,2,6,-2,2,6,-2}
CREATE SEQUENCE wide MINVALUE -9223372036854775808 START 0;
= CREATE SEQUENCE
SELECT nextval('wide'), setval('wide', -1000000000000), nextval('wide');
: nextval bigint | setval bigint | nextval bigint
| 0 | -1000000000000 | -999999999999
SELECT setval('s', 9223372036854775807);
: setval bigint
| 9223372036854775807
SELECT nextval('s');
! 2200H
SELECT seqrelid::regclass::text, seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcycle FROM pg_sequence ORDER BY 1;
: seqrelid text | seqtypid regtype | seqstart bigint | seqincrement bigint | seqmin bigint | seqmax bigint | seqcycle boolean
| down | integer | -1 | -3 | -7 | -1 | f
| s | bigint | 1 | 1 | 1 | 9223372036854775807 | f
| tens | bigint | 5 | 10 | 1 | 9223372036854775807 | f
| wheel | bigint | 1 | 4 | -2 | 6 | t
| wide | bigint | 0 | 1 | -9223372036854775808 | 9223372036854775807 | f

ALTER SEQUENCE s RESTART;
= ALTER SEQUENCE
SELECT nextval('s');
: nextval bigint
| 1
ALTER SEQUENCE s RESTART WITH 0;
! 22023
ALTER SEQUENCE s INCREMENT 7;
= ALTER SEQUENCE
SELECT nextval('s');
: nextval bigint
| 8
ALTER SEQUENCE s MAXVALUE 5;
! 22023
ALTER SEQUENCE s AS smallint;
= ALTER SEQUENCE
SELECT data_type, maximum_value, increment FROM information_schema.sequences WHERE sequence_name = 's';
: data_type character varying | maximum_value character varying | increment character varying
| smallint | 32767 | 7
BEGIN;
= BEGIN
ALTER SEQUENCE s RESTART 1000 INCREMENT 1;
= ALTER SEQUENCE
SELECT nextval('s');
: nextval bigint
| 1000
CREATE SEQUENCE brief START 3;
= CREATE SEQUENCE
SELECT nextval('brief');
: nextval bigint
| 3
ROLLBACK;
= ROLLBACK
SELECT nextval('s');
: nextval bigint
| 15
SELECT nextval('brief');
! 42P01
ALTER SEQUENCE missing RESTART;
! 42P01
ALTER SEQUENCE IF EXISTS missing RESTART;
= ALTER SEQUENCE

-- A default follows its sequence, and keeps it from being dropped.
CREATE TABLE t (id bigint PRIMARY KEY DEFAULT nextval('tens'), code text DEFAULT 'n' || nextval('wheel'), note text);
= CREATE TABLE
CREATE TABLE bad (id integer DEFAULT nextval('missing'));
! 42P01
INSERT INTO t (note) VALUES ('a'), ('b') RETURNING *;
: id bigint | code text | note text
| 122 | n2 | a
| 132 | n6 | b
= INSERT 0 2
CREATE SCHEMA other;
= CREATE SCHEMA
ALTER SEQUENCE tens RENAME TO decades;
= ALTER SEQUENCE
ALTER SEQUENCE decades SET SCHEMA other;
= ALTER SEQUENCE
INSERT INTO t (id, note) VALUES (DEFAULT, 'c'), (1, 'd') RETURNING id;
: id bigint
| 142
| 1
= INSERT 0 2
SELECT column_default FROM information_schema.columns WHERE table_name = 't' AND column_name = 'id';
: column_default character varying
| nextval('other.decades'::regclass)
ALTER TABLE t ADD n integer DEFAULT nextval('s');
= ALTER TABLE
SELECT min(n), max(n) FROM t;
: min integer | max integer
| 22 | 43
CREATE VIEW draws AS SELECT 's' AS name, nextval('s') AS n;
= CREATE VIEW
SELECT * FROM draws;
: name text | n bigint
| s | 50
DROP SEQUENCE s;
! 2BP01
DROP SEQUENCE s CASCADE;
= DROP SEQUENCE
SELECT * FROM draws;
! 42P01
INSERT INTO t (note) VALUES ('e') RETURNING n;
: n integer
| NULL
= INSERT 0 1
DROP SEQUENCE t;
! 42809
SELECT nextval('t');
! 42809
ALTER SEQUENCE other.decades OWNED BY t.id;
! 55000
ALTER SEQUENCE wheel OWNED BY t.missing;
! 42703
ALTER SEQUENCE wheel OWNED BY t.code;
= ALTER SEQUENCE
ALTER SEQUENCE down OWNED BY t.n;
= ALTER SEQUENCE
SELECT pg_get_serial_sequence('t', 'code'), pg_get_serial_sequence('t', 'id');
: pg_get_serial_sequence text | pg_get_serial_sequence text
| public.wheel | NULL
TRUNCATE t RESTART IDENTITY;
= TRUNCATE TABLE
SELECT nextval('wheel');
: nextval bigint
| 1
ALTER TABLE t DROP n;
= ALTER TABLE
SELECT to_regclass('down');
: to_regclass regclass
| NULL
DROP TABLE t;
= DROP TABLE
SELECT to_regclass('wheel'), to_regclass('other.decades');
: to_regclass regclass | to_regclass regclass
| NULL | other.decades

CREATE TABLE people (id serial PRIMARY KEY, name text);
= CREATE TABLE
CREATE TABLE pets (id bigint GENERATED BY DEFAULT AS IDENTITY (START WITH 10), name text);
= CREATE TABLE
SELECT pg_get_serial_sequence('people', 'id'), pg_get_serial_sequence('public.pets', 'id');
: pg_get_serial_sequence text | pg_get_serial_sequence text
| public.people_id_seq | public.pets_id_seq
SELECT pg_get_serial_sequence('people', 'missing');
! 42703
INSERT INTO people (name) VALUES ('a'), ('b');
= INSERT 0 2
SELECT currval('people_id_seq'), lastval(), nextval('people_id_seq');
: currval bigint | lastval bigint | nextval bigint
| 2 | 2 | 3
SELECT setval(pg_get_serial_sequence('people', 'id'), coalesce(max(id), 1) + 40) FROM people;
: setval bigint
| 42
INSERT INTO people (name) VALUES ('c') RETURNING id;
: id integer
| 43
= INSERT 0 1
SELECT last_value, is_called FROM people_id_seq;
: last_value bigint | is_called boolean
| 43 | t
ALTER SEQUENCE people_id_seq RESTART WITH 100;
= ALTER SEQUENCE
ALTER SEQUENCE IF EXISTS people_id_seq AS integer;
= ALTER SEQUENCE
ALTER TABLE people RENAME TO persons;
= ALTER TABLE
INSERT INTO persons (name) VALUES ('d') RETURNING id, pg_get_serial_sequence('persons', 'id');
: id integer | pg_get_serial_sequence text
| 100 | public.people_id_seq
= INSERT 0 1
CREATE TABLE people (id serial);
= CREATE TABLE
SELECT pg_get_serial_sequence('people', 'id');
: pg_get_serial_sequence text
| public.people_id_seq1
CREATE SEQUENCE pets_id_seq;
! 42P07
ALTER SEQUENCE pets_id_seq RENAME TO pet_numbers;
= ALTER SEQUENCE
CREATE TABLE guests (id integer DEFAULT nextval('pet_numbers'));
= CREATE TABLE
INSERT INTO guests DEFAULT VALUES RETURNING id;
: id integer
| 10
= INSERT 0 1
DROP TABLE pets;
! 2BP01
DROP TABLE guests;
= DROP TABLE
DROP SEQUENCE pet_numbers CASCADE;
! 2BP01
ALTER TABLE pets ALTER id DROP IDENTITY;
= ALTER TABLE
ALTER TABLE pets ALTER id DROP IDENTITY;
! 55000
ALTER TABLE pets ALTER COLUMN id DROP IDENTITY IF EXISTS;
= ALTER TABLE
INSERT INTO pets (name) VALUES ('a');
! 23502
DROP SEQUENCE people_id_seq;
! 2BP01
DROP SEQUENCE people_id_seq CASCADE;
= DROP SEQUENCE
INSERT INTO persons (name) VALUES ('e');
! 23502

-- Several numbered columns, and identities with options.
CREATE TABLE many (a serial PRIMARY KEY, b bigserial, c integer GENERATED ALWAYS AS IDENTITY (INCREMENT BY -5 MINVALUE -7 MAXVALUE 0 START WITH 0 CYCLE), d integer NOT NULL);
= CREATE TABLE
INSERT INTO many (d) VALUES (1), (2), (3) RETURNING *;
: a integer | b bigint | c integer | d integer
| 1 | 1 | 0 | 1
| 2 | 2 | -5 | 2
| 3 | 3 | 0 | 3
= INSERT 0 3
INSERT INTO many (c, d) VALUES (1, 1);
! 428C9
INSERT INTO many (c, d) OVERRIDING SYSTEM VALUE VALUES (1, 1) RETURNING c;
: c integer
| 1
= INSERT 0 1
INSERT INTO many (c, d) OVERRIDING USER VALUE VALUES (1, 1) RETURNING c;
: c integer
| -5
= INSERT 0 1
UPDATE many SET c = 4;
! 428C9
UPDATE many SET c = DEFAULT WHERE a = 1 RETURNING c;
: c integer
| 0
= UPDATE 1
ALTER TABLE many ALTER d ADD GENERATED BY DEFAULT AS IDENTITY (START WITH 100);
= ALTER TABLE
ALTER TABLE many ADD e smallint GENERATED BY DEFAULT AS IDENTITY (INCREMENT BY 2), ADD IF NOT EXISTS b serial;
= ALTER TABLE
INSERT INTO many DEFAULT VALUES RETURNING b, d, e;
: b bigint | d integer | e smallint
| 6 | 100 | 11
= INSERT 0 1
SELECT column_name, column_default, identity_generation, identity_increment, pg_get_serial_sequence('many', column_name)
  FROM information_schema.columns WHERE table_name = 'many' ORDER BY 1;
: column_name name | column_default character varying | identity_generation character varying | identity_increment character varying | pg_get_serial_sequence text
| a | nextval('many_a_seq'::regclass) | NULL | NULL | public.many_a_seq
| b | nextval('many_b_seq'::regclass) | NULL | NULL | public.many_b_seq
| c | NULL | ALWAYS | -5 | public.many_c_seq
| d | NULL | BY DEFAULT | 1 | public.many_d_seq
| e | NULL | BY DEFAULT | 2 | public.many_e_seq
ALTER TABLE many ALTER c DROP DEFAULT;
! 42601
DROP SEQUENCE many_c_seq;
! 2BP01
ALTER SEQUENCE many_c_seq OWNED BY NONE;
! 0A000
ALTER TABLE many ALTER c DROP IDENTITY;
= ALTER TABLE
INSERT INTO many (c) VALUES (9) RETURNING c, to_regclass('many_c_seq');
: c integer | to_regclass regclass
| 9 | NULL
= INSERT 0 1
DROP TABLE many;
= DROP TABLE
SELECT count(*) FROM pg_class WHERE relname LIKE 'many%';
: count bigint
| 0
CREATE TABLE bad (id text GENERATED ALWAYS AS IDENTITY);
! 22023
CREATE TABLE bad (id smallint GENERATED ALWAYS AS IDENTITY (MAXVALUE 40000));
! 22023

CREATE TABLE two (a integer GENERATED ALWAYS AS IDENTITY, b integer GENERATED BY DEFAULT AS IDENTITY, c integer);
= CREATE TABLE
ALTER TABLE two ALTER a SET GENERATED BY DEFAULT SET START WITH 7 RESTART;
= ALTER TABLE
ALTER TABLE two ALTER COLUMN b RESTART WITH 20 SET INCREMENT BY 5 SET GENERATED ALWAYS SET NO CYCLE;
= ALTER TABLE
ALTER TABLE two ALTER c RESTART;
! 55000
INSERT INTO two (c) VALUES (1), (2) RETURNING a, b;
: a integer | b integer
| 7 | 20
| 8 | 25
= INSERT 0 2
INSERT INTO two (a) VALUES (1) RETURNING a;
: a integer
| 1
= INSERT 0 1
INSERT INTO two (b) VALUES (1);
! 428C9
INSERT INTO two (c) SELECT generate_series(1, 3);
= INSERT 0 3
SELECT currval('two_a_seq'), currval('two_b_seq');
: currval bigint | currval bigint
| 11 | 45

CREATE TABLE counted (id serial);
= CREATE TABLE
CREATE VIEW counted_so_far AS SELECT last_value FROM counted_id_seq;
= CREATE VIEW
SELECT nextval('counted_id_seq'), nextval('public.counted_id_seq'::regclass);
: nextval bigint | nextval bigint
| 1 | 2
SELECT last_value FROM counted_id_seq;
: last_value bigint
| 2
ALTER SEQUENCE counted_id_seq RENAME TO counter_of_counted;
= ALTER SEQUENCE
SELECT last_value FROM counted_id_seq;
! 42P01
SELECT nextval('counted_id_seq');
! 42P01
ALTER TABLE counted RENAME TO recounted;
= ALTER TABLE
SELECT nextval('counter_of_counted');
: nextval bigint
| 3
SELECT * FROM counted_so_far;
: last_value bigint
| 3
DROP TABLE recounted;
! 2BP01
DROP TABLE recounted CASCADE;
= DROP TABLE
SELECT * FROM counted_so_far;
! 42P01

-- No statement skips or shows values that are only reserved.
CREATE SEQUENCE gapless;
= CREATE SEQUENCE
SELECT nextval('gapless'), pg_sequence_last_value('gapless');
: nextval bigint | pg_sequence_last_value bigint
| 1 | 1
ALTER SEQUENCE gapless INCREMENT 10 MAXVALUE 500;
= ALTER SEQUENCE
SELECT nextval('gapless');
: nextval bigint
| 11
ALTER SEQUENCE gapless INCREMENT 2;
= ALTER SEQUENCE
SELECT last_value, is_called FROM gapless;
: last_value bigint | is_called boolean
| 11 | t
SELECT nextval('gapless');
: nextval bigint
| 13
CREATE TABLE emptied (id serial, n int);
= CREATE TABLE
INSERT INTO emptied (n) SELECT generate_series(1, 20000);
= INSERT 0 20000
SELECT last_value FROM pg_sequences WHERE sequencename = 'emptied_id_seq';
: last_value bigint
| 20000
TRUNCATE emptied;
= TRUNCATE TABLE
INSERT INTO emptied (n) VALUES (1) RETURNING id;
: id integer
| 20001
= INSERT 0 1

-- An identity column keeps its default and stays an integer.
CREATE TABLE badges (id int GENERATED BY DEFAULT AS IDENTITY, n int);
= CREATE TABLE
ALTER TABLE badges ALTER id SET DEFAULT 3;
! 42601
ALTER TABLE badges ALTER id DROP DEFAULT;
! 42601
ALTER TABLE badges ALTER id DROP NOT NULL;
! 42601
ALTER TABLE badges ALTER id TYPE text;
! 22023
ALTER TABLE badges ALTER id TYPE bigint;
= ALTER TABLE
INSERT INTO badges (n) VALUES (1), (2) RETURNING id;
: id bigint
| 1
| 2
= INSERT 0 2
