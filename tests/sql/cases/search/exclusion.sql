-- Exclusion constraints.
CREATE TABLE stay (room int, EXCLUDE USING gist (room WITH =));
! 42704
CREATE EXTENSION btree_gist;
= CREATE EXTENSION
CREATE TABLE stay (id int PRIMARY KEY, room int, nights int4range, note text, EXCLUDE USING gist (room WITH =, nights WITH &&));
= CREATE TABLE
INSERT INTO stay VALUES (1, 1, '[1,5)'), (2, 1, '[5,9)'), (3, 2, '(,)'), (4, NULL, '[1,5)'), (5, NULL, '[1,5)'), (6, 2, 'empty'), (7, 2, 'empty'), (8, 2, NULL);
= INSERT 0 8
INSERT INTO stay VALUES (9, 1, '[4,5)');
! 23P01
INSERT INTO stay VALUES (9, 2, '[2000000000,)');
! 23P01
INSERT INTO stay VALUES (9, 3, '[1,3)'), (10, 3, '[2,4)');
! 23P01
UPDATE stay SET nights = '[0,5)', note = 'early' WHERE id = 1;
= UPDATE 1
UPDATE stay SET nights = '[0,5]' WHERE id = 1;
! 23P01
UPDATE stay SET room = 1 WHERE id = 4;
! 23P01
UPDATE stay SET id = 20 WHERE id = 2;
= UPDATE 1
INSERT INTO stay VALUES (9, 1, '[8,12)'), (10, 1, '[9,12)'), (11, 1, '[11,13)') ON CONFLICT DO NOTHING RETURNING id;
: id integer
| 10
= INSERT 0 1
INSERT INTO stay VALUES (9, 1, '[8,12)') ON CONFLICT ON CONSTRAINT stay_room_nights_excl DO NOTHING;
= INSERT 0 0
INSERT INTO stay VALUES (9, 1, '[8,12)') ON CONFLICT (id) DO NOTHING;
! 23P01
INSERT INTO stay VALUES (9, 1, '[8,12)') ON CONFLICT (room, nights) DO NOTHING;
! 42P10
INSERT INTO stay VALUES (9, 1, '[8,12)') ON CONFLICT ON CONSTRAINT stay_room_nights_excl DO UPDATE SET note = '';
! 42809
INSERT INTO stay VALUES (10, 1, '[9,14)') ON CONFLICT (id) DO UPDATE SET nights = excluded.nights;
= INSERT 0 1
WITH gone AS (DELETE FROM stay WHERE id = 10 RETURNING *) INSERT INTO stay SELECT 11, room, nights FROM gone;
= INSERT 0 1
MERGE INTO stay USING (VALUES (12)) v (id) ON stay.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (12, 1, '[1,2)');
! 23P01
SELECT id FROM stay WHERE room = 1 AND nights && '[4,10)';
: id integer
| 1
| 20
| 11
BEGIN;
= BEGIN
SAVEPOINT s;
= SAVEPOINT
DELETE FROM stay WHERE id = 1;
= DELETE 1
INSERT INTO stay VALUES (12, 1, '[1,2)');
= INSERT 0 1
ROLLBACK TO s;
= ROLLBACK
INSERT INTO stay VALUES (12, 1, '[1,2)');
! 23P01
ROLLBACK;
= ROLLBACK

CREATE FUNCTION fault(command text, OUT message text, OUT detail text, OUT name text) LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE command;
EXCEPTION WHEN exclusion_violation THEN
  GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, name = CONSTRAINT_NAME;
END $$;
= CREATE FUNCTION
SELECT * FROM fault($$INSERT INTO stay VALUES (12, 1, '[1,2)')$$);
: message text | detail text | name text
| conflicting key value violates exclusion constraint "stay_room_nights_excl" | Key (room, nights)=(1, [1,2)) conflicts with existing key (room, nights)=(1, [0,5)). | stay_room_nights_excl

-- Schema changes keep it.
ALTER TABLE stay RENAME room TO suite;
= ALTER TABLE
ALTER TABLE stay RENAME CONSTRAINT stay_room_nights_excl TO apart;
= ALTER TABLE
ALTER TABLE stay ALTER suite TYPE bigint USING 1;
! 23P01
ALTER TABLE stay ALTER suite TYPE int USING 1;
! 23P01
ALTER TABLE stay ALTER suite TYPE bigint, ALTER id TYPE text;
= ALTER TABLE
REINDEX TABLE stay;
= REINDEX
INSERT INTO stay VALUES ('x', 1, '[1,2)');
! 23P01
DROP INDEX apart;
! 2BP01
DROP EXTENSION btree_gist;
! 2BP01
CREATE TABLE twin (LIKE stay INCLUDING ALL);
= CREATE TABLE
TRUNCATE twin;
= TRUNCATE TABLE
INSERT INTO twin VALUES ('a', 1, '[1,2)'), ('b', 1, '[1,2)');
! 23P01
ALTER TABLE twin DROP nights;
= ALTER TABLE
INSERT INTO twin VALUES ('a', 1), ('b', 1);
= INSERT 0 2
SELECT * FROM fault('ALTER TABLE twin ADD EXCLUDE (suite WITH =)');
: message text | detail text | name text
| could not create exclusion constraint "twin_suite_excl" | Key (suite)=(1) conflicts with key (suite)=(1). | twin_suite_excl

-- Expressions, a condition and deferral.
CREATE TABLE shift (who text, starts timestamptz, ends timestamptz, active bool DEFAULT true);
= CREATE TABLE
INSERT INTO shift VALUES ('Ann', '2030-01-01', '2030-01-03', true), ('ann', '2030-01-03', '2030-01-05', true), ('ANN', '2030-01-01', NULL, false);
= INSERT 0 3
ALTER TABLE shift ADD EXCLUDE USING gist (lower(who) WITH =, tstzrange(starts, ends) WITH &&);
! 23P01
ALTER TABLE shift ADD EXCLUDE USING gist (lower(who) WITH =, tstzrange(starts, ends) WITH OPERATOR(pg_catalog.&&)) INCLUDE (active) WITH (fillfactor = 80) WHERE (active) DEFERRABLE;
= ALTER TABLE
UPDATE shift SET active = true;
! 23P01
UPDATE shift SET starts = starts + '1 day', ends = ends + '1 day';
= UPDATE 3
SELECT * FROM fault($$INSERT INTO shift VALUES ('aNN', NULL, '2030-01-03')$$);
: message text | detail text | name text
| conflicting key value violates exclusion constraint "shift_lower_tstzrange_active_excl" | Key (lower(who), tstzrange(starts, ends))=(ann, (,"2030-01-03 00:00:00+00")) conflicts with existing key (lower(who), tstzrange(starts, ends))=(ann, ["2030-01-02 00:00:00+00","2030-01-04 00:00:00+00")). | shift_lower_tstzrange_active_excl
INSERT INTO shift VALUES ('Bo', NULL, NULL) ON CONFLICT DO NOTHING;
! 55000
BEGIN;
= BEGIN
SET CONSTRAINTS shift_lower_tstzrange_active_excl DEFERRED;
= SET CONSTRAINTS
UPDATE shift SET active = true;
= UPDATE 3
DELETE FROM shift WHERE who <> 'ANN';
= DELETE 2
COMMIT;
= COMMIT
BEGIN;
= BEGIN
SET CONSTRAINTS ALL DEFERRED;
= SET CONSTRAINTS
INSERT INTO shift VALUES ('ann', '2040-01-01', NULL);
= INSERT 0 1
SAVEPOINT s;
= SAVEPOINT
SET CONSTRAINTS ALL IMMEDIATE;
! 23P01
ROLLBACK TO s;
= ROLLBACK
COMMIT;
! 23P01

-- Other operators, types and methods.
CREATE TABLE mix (pen int, animal text, net cidr, gaps int4multirange, edge numrange, long text, exact numeric,
  EXCLUDE USING gist (pen WITH =, animal WITH !=), EXCLUDE USING gist (net inet_ops WITH &&), EXCLUDE USING gist (gaps WITH &&),
  EXCLUDE USING spgist (edge WITH -|-), EXCLUDE USING hash (long WITH =), EXCLUDE (exact DESC WITH =) INITIALLY DEFERRED);
= CREATE TABLE
INSERT INTO mix VALUES (1, 'hen', '10.0.0.0/9', '{[1,3),[7,9)}', '[1,2)', repeat('x', 50000), 1.0);
= INSERT 0 1
INSERT INTO mix VALUES (1, 'hen', '10.128.0.0/9', '{[3,7),[9,)}', '(2,3)', repeat('x', 50001), 1.01);
= INSERT 0 1
INSERT INTO mix (pen, animal) VALUES (1, 'fox');
! 23P01
INSERT INTO mix (net) VALUES ('10.127.255.255');
! 23P01
INSERT INTO mix (net) VALUES ('::/0');
= INSERT 0 1
INSERT INTO mix (gaps) VALUES ('{[0,1),[8,9)}');
! 23P01
INSERT INTO mix (edge) VALUES ('[3.0,4)');
! 23P01
INSERT INTO mix (edge) VALUES ('[3.00000000000000000000001,4)');
= INSERT 0 1
INSERT INTO mix (long) VALUES (repeat('x', 50000));
! 23P01
INSERT INTO mix (exact) VALUES (1.000);
! 23P01
SELECT count(*) FROM mix WHERE exact = 1 AND long = repeat('x', 50000);
: count bigint
| 1
CREATE DOMAIN period AS daterange;
= CREATE DOMAIN
CREATE TYPE letters AS RANGE (subtype = text);
= CREATE TYPE
CREATE TEMP TABLE area (days period, names letters, EXCLUDE USING gist (names WITH &&, days WITH &&));
= CREATE TABLE
INSERT INTO area VALUES ('[2030-01-01,infinity]', '[catalogue a,catalogue c)'), ('(,)', '[catalogue c,d]'), ('(,2030-01-01)', '[a,catalogue b]');
= INSERT 0 3
INSERT INTO area VALUES ('[2031-01-01,2031-01-01]', '[catalogue b,catalogue b]');
! 23P01
DROP TABLE area;
= DROP TABLE

SELECT conname, conkey, condeferred, cardinality(conexclop), pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE contype = 'x';
: conname name | conkey smallint[] | condeferred boolean | cardinality integer | pg_get_constraintdef text | pg_get_constraintdef text
| apart | {2,3} | f | 2 | EXCLUDE USING gist (suite WITH =, nights WITH &&) | EXCLUDE USING gist (suite WITH =, nights WITH &&)
| shift_lower_tstzrange_active_excl | {0,0} | f | 2 | EXCLUDE USING gist (lower(who) WITH =, tstzrange(starts, ends) WITH &&) INCLUDE (active) WITH (fillfactor='80') WHERE (active) DEFERRABLE | EXCLUDE USING gist (lower(who) WITH =, tstzrange(starts, ends) WITH &&) INCLUDE (active) WITH (fillfactor='80') WHERE (active) DEFERRABLE
| mix_pen_animal_excl | {1,2} | f | 2 | EXCLUDE USING gist (pen WITH =, animal WITH <>) | EXCLUDE USING gist (pen WITH =, animal WITH <>)
| mix_net_excl | {3} | f | 1 | EXCLUDE USING gist (net inet_ops WITH &&) | EXCLUDE USING gist (net inet_ops WITH &&)
| mix_gaps_excl | {4} | f | 1 | EXCLUDE USING gist (gaps WITH &&) | EXCLUDE USING gist (gaps WITH &&)
| mix_edge_excl | {5} | f | 1 | "EXCLUDE USING spgist (edge WITH -|-)" | "EXCLUDE USING spgist (edge WITH -|-)"
| mix_long_excl | {6} | f | 1 | EXCLUDE USING hash (long WITH =) | EXCLUDE USING hash (long WITH =)
| mix_exact_excl | {7} | t | 1 | EXCLUDE USING btree (exact DESC WITH =) DEFERRABLE INITIALLY DEFERRED | EXCLUDE USING btree (exact DESC WITH =) DEFERRABLE INITIALLY DEFERRED
SELECT pg_get_indexdef(indexrelid), indisunique, indimmediate FROM pg_index WHERE indisexclusion;
: pg_get_indexdef text | indisunique boolean | indimmediate boolean
| CREATE INDEX apart ON public.stay USING gist (suite, nights) | f | t
| CREATE INDEX shift_lower_tstzrange_active_excl ON public.shift USING gist (lower(who), tstzrange(starts, ends)) INCLUDE (active) WITH (fillfactor='80') WHERE active | f | f
| CREATE INDEX mix_pen_animal_excl ON public.mix USING gist (pen, animal) | f | t
| CREATE INDEX mix_net_excl ON public.mix USING gist (net inet_ops) | f | t
| CREATE INDEX mix_gaps_excl ON public.mix USING gist (gaps) | f | t
| CREATE INDEX mix_edge_excl ON public.mix USING spgist (edge) | f | t
| CREATE INDEX mix_long_excl ON public.mix USING hash (long) | f | t
| CREATE INDEX mix_exact_excl ON public.mix USING btree (exact DESC) | f | f
SELECT oprname FROM pg_constraint JOIN pg_operator o ON o.oid = ANY (conexclop) WHERE conname = 'apart';
: oprname name
| =
| &&
SELECT count(*) FROM information_schema.table_constraints WHERE table_name = 'mix';
: count bigint
| 0
ALTER TABLE stay DROP CONSTRAINT apart;
= ALTER TABLE
INSERT INTO stay VALUES ('x', 1, '[1,2)');
= INSERT 0 1

-- Refusals, and partitions.
CREATE TABLE bad (r int4range, EXCLUDE (r WITH &&));
! 42809
CREATE TABLE bad (r int4range, EXCLUDE USING gist (r WITH @>));
! 42809
CREATE TABLE bad (n int, EXCLUDE USING gist (n WITH &&));
! 42883
CREATE TABLE bad (n int, EXCLUDE (n WITH <>));
! 42809
CREATE TABLE bad (n int[], EXCLUDE USING gin (n WITH &&));
! 0A000
CREATE TABLE bad (n int, EXCLUDE (m WITH =));
! 42703
CREATE TABLE bad (n int, EXCLUDE ((n + random()) WITH =));
! 42P17
-- Partitioned tables.
CREATE TABLE bad (n int, EXCLUDE (n WITH =)) PARTITION BY LIST (n);
= CREATE TABLE
CREATE TABLE whole (n int, r int4range) PARTITION BY LIST (n);
= CREATE TABLE
ALTER TABLE whole ADD EXCLUDE (n WITH =);
= ALTER TABLE
CREATE TABLE piece PARTITION OF whole (EXCLUDE USING gist (r WITH &&)) DEFAULT;
= CREATE TABLE
INSERT INTO whole VALUES (1, '[1,3)'), (2, '[2,4)') ON CONFLICT DO NOTHING;
= INSERT 0 1
INSERT INTO whole VALUES (2, '[2,4)');
! 23P01

-- The action of a foreign key is checked too.
CREATE TABLE owner (id int PRIMARY KEY);
= CREATE TABLE
CREATE TABLE plot (owner int DEFAULT 0 REFERENCES owner ON DELETE SET DEFAULT, EXCLUDE (owner WITH =));
= CREATE TABLE
INSERT INTO owner VALUES (0), (1);
= INSERT 0 2
INSERT INTO plot VALUES (0), (1);
= INSERT 0 2
DELETE FROM owner WHERE id = 1;
! 23P01

-- A constant admits one row.
CREATE TABLE theme (is_default bool, EXCLUDE ((true) WITH =) WHERE (is_default));
= CREATE TABLE
INSERT INTO theme VALUES (true), (false), (false);
= INSERT 0 3
INSERT INTO theme VALUES (true);
! 23P01
