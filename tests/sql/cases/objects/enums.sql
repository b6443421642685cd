-- Enums.
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
= CREATE TYPE
CREATE TYPE mood AS ENUM ('a');
! 42710
CREATE TYPE twice AS ENUM ('a', 'a');
! 23505
CREATE TYPE nothing AS ENUM ();
= CREATE TYPE
CREATE TYPE "Size" AS ENUM ('S', 'it''s L', '');
= CREATE TYPE
SELECT 'ok'::mood, 'ok'::mood < 'happy', mood 'sad' = 'sad', 'ok'::mood::text || '!', pg_typeof('S'::"Size");
: mood mood | ?column? boolean | ?column? boolean | ?column? text | pg_typeof regtype
| ok | t | t | ok! | "\"Size\""
SELECT 'OK'::mood;
! 22P02
SELECT 'ok'::mood = 'ok'::text;
! 42883
SELECT 'ok'::mood = 'S'::"Size";
! 42883
SELECT 'ok'::mood::integer;
! 42846
SELECT 'a'::missing;
! 42704
SELECT enum_range(NULL::mood), enum_first(NULL::mood), enum_last(NULL::mood), enum_range(NULL::"Size"), enum_range(NULL::nothing);
: enum_range mood[] | enum_first mood | enum_last mood | enum_range "Size"[] | enum_range nothing[]
| {sad,ok,happy} | sad | happy | {S,"it's L",""} | {}
CREATE TABLE days (id integer PRIMARY KEY, feel mood NOT NULL DEFAULT 'ok'::mood, past mood[]);
= CREATE TABLE
INSERT INTO days VALUES (1, 'happy', '{sad,ok}'), (2, DEFAULT, ARRAY['happy']::mood[]), (3, 'sad', NULL);
= INSERT 0 3
INSERT INTO days VALUES (4, 'angry');
! 22P02
INSERT INTO days VALUES (4, 'sad'::text);
! 42804
@ ["sad"]
INSERT INTO days VALUES (4, $1);
= INSERT 0 1
SELECT * FROM days ORDER BY feel DESC, id;
: id integer | feel mood | past mood[]
| 1 | happy | {sad,ok}
| 2 | ok | {happy}
| 3 | sad | NULL
| 4 | sad | NULL
SELECT id FROM days WHERE feel > 'sad' ORDER BY id;
: id integer
| 1
| 2
SELECT id FROM days WHERE feel IN ('sad', 'happy') AND feel <> 'happy' OR 'ok' = ANY (past) ORDER BY id;
: id integer
| 1
| 3
| 4
SELECT count(*) FROM days WHERE feel = 'sad';
: count bigint
| 2
SELECT feel, count(*) FROM days GROUP BY feel ORDER BY feel;
: feel mood | count bigint
| sad | 2
| ok | 1
| happy | 1
SELECT min(feel), max(feel), array_agg(DISTINCT feel), greatest(min(feel), 'ok') FROM days;
: min mood | max mood | array_agg mood[] | greatest mood
| sad | happy | {sad,ok,happy} | ok
SELECT to_json(feel), jsonb_build_object('past', past), CASE feel WHEN 'happy' THEN 1 END FROM days WHERE id = 1;
: to_json json | jsonb_build_object jsonb | case integer
| "\"happy\"" | {"past": ["sad", "ok"]} | 1
SELECT feel FROM days UNION SELECT 'ok' ORDER BY 1;
: feel mood
| sad
| ok
| happy

-- Keys, indexes and checks.
CREATE TABLE colors (feel mood PRIMARY KEY, color text);
= CREATE TABLE
INSERT INTO colors VALUES ('happy', 'yellow'), ('sad', 'blue'), ('ok', 'green');
= INSERT 0 3
INSERT INTO colors VALUES ('ok', 'grey');
! 23505
INSERT INTO colors VALUES ('ok', 'grey') ON CONFLICT (feel) DO UPDATE SET color = excluded.color RETURNING *;
: feel mood | color text
| ok | grey
= INSERT 0 1
SELECT * FROM colors ORDER BY feel LIMIT 2;
: feel mood | color text
| sad | blue
| ok | grey
SELECT color FROM colors WHERE feel >= 'ok' ORDER BY feel;
: color text
| grey
| yellow
UPDATE colors SET color = 'gold' WHERE feel = 'happy';
= UPDATE 1
SELECT id, color FROM days JOIN colors USING (feel) ORDER BY id;
: id integer | color text
| 1 | gold
| 2 | grey
| 3 | blue
| 4 | blue
ALTER TABLE days ADD CONSTRAINT has_color FOREIGN KEY (feel) REFERENCES colors;
= ALTER TABLE
DELETE FROM colors WHERE feel = 'sad';
! 23503
CREATE INDEX by_feel ON days (feel, id);
= CREATE INDEX
SELECT id FROM days ORDER BY feel, id LIMIT 3;
: id integer
| 3
| 4
| 2
CREATE UNIQUE INDEX one_happy ON days ((id / 100)) WHERE feel = 'happy';
= CREATE INDEX
INSERT INTO days VALUES (5, 'happy');
! 23505
ALTER TABLE days ADD CONSTRAINT early CHECK (feel <> 'ok' OR id < 10);
= ALTER TABLE
INSERT INTO days VALUES (50, 'ok');
! 23514
ALTER TABLE days DROP CONSTRAINT early, DROP CONSTRAINT has_color;
= ALTER TABLE
DROP INDEX one_happy;
= DROP INDEX

CREATE VIEW glad AS SELECT id, feel FROM days WHERE feel >= 'ok'::mood;
= CREATE VIEW
ALTER TYPE mood ADD VALUE 'great';
= ALTER TYPE
ALTER TYPE mood ADD VALUE 'low' AFTER 'sad';
= ALTER TYPE
ALTER TYPE mood ADD VALUE 'grim' BEFORE 'sad';
= ALTER TYPE
ALTER TYPE mood ADD VALUE 'ok';
! 42710
ALTER TYPE mood ADD VALUE IF NOT EXISTS 'ok';
= ALTER TYPE
ALTER TYPE mood ADD VALUE 'odd' AFTER 'missing';
! 22023
INSERT INTO days VALUES (6, 'low'), (7, 'grim'), (8, 'great');
= INSERT 0 3
SELECT id, feel FROM days ORDER BY feel, id;
: id integer | feel mood
| 7 | grim
| 3 | sad
| 4 | sad
| 6 | low
| 2 | ok
| 1 | happy
| 8 | great
ALTER TYPE mood RENAME VALUE 'sad' TO 'blue';
= ALTER TYPE
ALTER TYPE mood RENAME VALUE 'sad' TO 'down';
! 22023
ALTER TYPE mood RENAME VALUE 'low' TO 'ok';
! 42710
SELECT * FROM days WHERE id < 4 ORDER BY id;
: id integer | feel mood | past mood[]
| 1 | happy | {blue,ok}
| 2 | ok | {happy}
| 3 | blue | NULL
SELECT * FROM colors ORDER BY feel;
: feel mood | color text
| blue | blue
| ok | grey
| happy | gold
BEGIN;
= BEGIN
ALTER TYPE mood RENAME VALUE 'happy' TO 'glad';
= ALTER TYPE
SELECT feel FROM days WHERE id = 1;
: feel mood
| glad
ROLLBACK;
= ROLLBACK
SELECT feel FROM days WHERE id = 1;
: feel mood
| happy
ALTER TYPE mood RENAME TO "Size";
! 42710
ALTER TYPE mood RENAME TO feeling;
= ALTER TYPE
SELECT * FROM glad ORDER BY id;
: id integer | feel feeling
| 1 | happy
| 2 | ok
| 8 | great
CREATE SCHEMA s;
= CREATE SCHEMA
ALTER TYPE feeling SET SCHEMA s;
= ALTER TYPE
SELECT 'ok'::feeling;
! 42704
SELECT enum_range(NULL::s.feeling)::text;
: enum_range text
| {grim,blue,low,ok,happy,great}
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'days'::regclass AND attnum > 0 ORDER BY attnum;
: attname name | format_type text
| id | integer
| feel | s.feeling
| past | s.feeling[]
SELECT enumlabel FROM pg_enum WHERE enumtypid = 's.feeling'::regtype ORDER BY enumsortorder;
: enumlabel name
| grim
| blue
| low
| ok
| happy
| great

CREATE TABLE shirts (size text DEFAULT NULL);
= CREATE TABLE
INSERT INTO shirts VALUES ('S');
= INSERT 0 1
ALTER TABLE shirts ALTER size TYPE "Size";
! 42804
ALTER TABLE shirts ALTER size TYPE "Size" USING size::"Size";
= ALTER TABLE
SELECT size FROM shirts;
: size "Size"
| S
ALTER TABLE shirts ALTER size TYPE text;
= ALTER TABLE
DROP TYPE "Size", nothing;
= DROP TYPE
DROP TYPE nothing;
! 42704
DROP TYPE IF EXISTS nothing;
= DROP TYPE
DROP TYPE s.feeling;
! 2BP01
DROP TYPE s.feeling CASCADE;
= DROP TYPE
SELECT * FROM days WHERE id = 1;
: id integer
| 1
SELECT * FROM colors ORDER BY color;
: color text
| blue
| gold
| grey
SELECT * FROM glad;
! 42P01

-- A parameter of an enum type takes its labels, also those that are added later.
CREATE TYPE tide AS ENUM ('low', 'high');
= CREATE TYPE
PREPARE one_tide (tide) AS SELECT $1::text, $1 < 'high', pg_typeof($1);
= PREPARE
PREPARE tides (public.tide[]) AS SELECT $1[2]::text;
= PREPARE
PREPARE no_tide (no_such_type) AS SELECT 1;
! 42704
EXECUTE one_tide ('low');
: text text | ?column? boolean | pg_typeof regtype
| low | t | tide
EXECUTE one_tide ('neap');
! 22P02
EXECUTE tides ('{low,neap}');
! 22P02
ALTER TYPE tide ADD VALUE 'neap' BEFORE 'high';
= ALTER TYPE
EXECUTE one_tide ('neap');
: text text | ?column? boolean | pg_typeof regtype
| neap | t | tide
EXECUTE tides ('{low,neap}');
: text text
| neap
