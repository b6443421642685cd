-- A renamed label follows into arrays, rows, domains, generated columns and computed defaults.
CREATE TYPE step AS ENUM ('new', 'done');
= CREATE TYPE
CREATE TYPE wear AS ENUM ('new', 'used');
= CREATE TYPE
CREATE TYPE entry AS (s step, note text);
= CREATE TYPE
CREATE DOMAIN early AS step DEFAULT 'new' CHECK (VALUE = ANY ('{ new }'));
= CREATE DOMAIN
CREATE TABLE jobs (
  s step DEFAULT 'new' CHECK (s = ANY ('{"new",done}')), w wear DEFAULT 'new', note text DEFAULT 'new', e early,
  is_new bool GENERATED ALWAYS AS (s = 'new' AND note = 'new') STORED,
  next step GENERATED ALWAYS AS (CASE WHEN note = 'new' THEN 'new'::step END) STORED,
  first entry DEFAULT ROW('new', left(random()::text, 0)) CHECK ((first).s = 'new'));
= CREATE TABLE
CREATE INDEX ON jobs (is_new, next) WHERE s <> ALL ('{new}');
= CREATE INDEX
CREATE VIEW b AS SELECT s, note = 'new' AS is_noted FROM jobs WHERE s = E'new' AND w = 'new' GROUP BY s, note = 'new';
= CREATE VIEW
CREATE VIEW a AS SELECT *, '{"(new,new)"}'::entry[] AS entries, '{new}'::text[] AS texts FROM b WHERE s = 'new';
= CREATE VIEW
INSERT INTO jobs DEFAULT VALUES;
= INSERT 0 1
ALTER TYPE step RENAME VALUE 'new' TO 'it''s "open", {ok}';
= ALTER TYPE
INSERT INTO jobs DEFAULT VALUES;
= INSERT 0 1
TABLE jobs;
: s step | w wear | note text | e step | is_new boolean | next step | first entry
| it's "open", {ok} | new | new | it's "open", {ok} | t | it's "open", {ok} | ("it's ""open"", {ok}","")
| it's "open", {ok} | new | new | it's "open", {ok} | t | it's "open", {ok} | ("it's ""open"", {ok}","")
TABLE a;
: s step | is_noted boolean | entries entry[] | texts text[]
| it's "open", {ok} | t | {"(\"it's \"\"open\"\", {ok}\",new)"} | {new}
ALTER TYPE step RENAME VALUE 'it''s "open", {ok}' TO 'open';
= ALTER TYPE
TABLE a;
: s step | is_noted boolean | entries entry[] | texts text[]
| open | t | {"(open,new)"} | {new}
INSERT INTO jobs (s) VALUES ('done') RETURNING *;
: s step | w wear | note text | e step | is_new boolean | next step | first entry
| done | new | new | open | f | open | (open,"")
= INSERT 0 1
INSERT INTO jobs (e) VALUES ('done');
! 23514
UPDATE jobs SET is_new = false;
! 428C9
ALTER TYPE step RENAME TO stage;
= ALTER TYPE
ALTER TYPE stage RENAME VALUE 'open' TO 'fresh';
= ALTER TYPE
CREATE TABLE flags (w wear, is_new bool GENERATED ALWAYS AS (w = 'new'::wear) STORED);
= CREATE TABLE
ALTER TYPE wear RENAME TO age;
= ALTER TYPE
ALTER TYPE age RENAME VALUE 'new' TO 'mint';
= ALTER TYPE
INSERT INTO flags VALUES ('mint') RETURNING *;
: w age | is_new boolean
| mint | t
= INSERT 0 1
