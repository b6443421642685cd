-- GIN indexes: their definitions, the catalog, and schema changes around them.
CREATE TABLE docs (id int PRIMARY KEY, body jsonb, tags varchar(10)[], n int, title text, raw json);
= CREATE TABLE
INSERT INTO docs VALUES (1, '{"a": 1, "l": [{"x": 1, "y": 2}]}', '{p,q}', 1, 'one'),
  (2, '{"a": 1.0, "l": [{"x": 1}, {"y": 2}]}', '{q,NULL}', 2, 'two'), (3, '["a"]', '{}', 2, NULL), (4, NULL, NULL, NULL, NULL);
= INSERT 0 4
CREATE INDEX ON docs USING gin (body jsonb_ops);
= CREATE INDEX
CREATE INDEX paths ON docs USING GIN (body pg_catalog.jsonb_path_ops) WITH (fastupdate = off, gin_pending_list_limit = 128);
= CREATE INDEX
CREATE INDEX part ON docs USING gin (tags) WHERE n > 0;
= CREATE INDEX
CREATE INDEX ON docs USING gin ((body -> 'l'), string_to_array(title, 'n'));
= CREATE INDEX
CREATE INDEX casted ON docs USING gin ((raw::jsonb));
= CREATE INDEX
CREATE INDEX ON docs USING gin (n);
! 42704
CREATE INDEX ON docs USING gin (raw);
! 42704
CREATE INDEX ON docs USING gin (tags jsonb_ops);
! 42804
CREATE INDEX ON docs USING gin (title gin_trgm_ops);
! 42704
CREATE INDEX ON docs USING gin (body DESC);
! 0A000
CREATE INDEX ON docs USING gin (body jsonb_ops (siglen = 8));
! 22023
CREATE INDEX ON docs USING gin (body) INCLUDE (n);
! 0A000
CREATE INDEX ON docs USING gin (body) WITH (fillfactor = 50);
! 22023
CREATE UNIQUE INDEX ON docs USING gin (body);
! 0A000
CREATE INDEX ON docs USING hnsw (body);
! 42704
CLUSTER docs USING paths;
! 0A000
CREATE SCHEMA extras;
= CREATE SCHEMA
CREATE EXTENSION btree_gin SCHEMA extras;
= CREATE EXTENSION
CREATE EXTENSION hstore SCHEMA extras;
= CREATE EXTENSION
CREATE INDEX mixed ON docs USING gin (n, title, body);
= CREATE INDEX
CREATE TABLE maps (m extras.hstore);
= CREATE TABLE
CREATE INDEX signed ON maps USING gist (m extras.gist_hstore_ops (siglen = 32));
= CREATE INDEX
ALTER INDEX paths SET (fastupdate = on);
= ALTER INDEX
SELECT indexdef FROM pg_indexes WHERE indexname IN ('docs_body_idx', 'paths', 'part', 'mixed', 'signed') ORDER BY indexname;
: indexdef text
| CREATE INDEX docs_body_idx ON public.docs USING gin (body)
| CREATE INDEX mixed ON public.docs USING gin (n, title, body)
| CREATE INDEX part ON public.docs USING gin (tags) WHERE (n > 0)
| CREATE INDEX paths ON public.docs USING gin (body jsonb_path_ops) WITH (gin_pending_list_limit='128', fastupdate='on')
| CREATE INDEX signed ON public.maps USING gist (m extras.gist_hstore_ops (siglen='32'))
SELECT c.relname, a.amname, i.indkey::text, o.opcname, o.opcdefault, o.opcintype::regtype::text, c.reloptions
  FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am a ON a.oid = c.relam JOIN pg_opclass o ON o.oid = i.indclass[0]
  WHERE i.indrelid = 'docs'::regclass ORDER BY 1;
: relname name | amname name | indkey text | opcname name | opcdefault boolean | opcintype text | reloptions text[]
| casted | gin | 0 | jsonb_ops | t | jsonb | NULL
| docs_body_idx | gin | 2 | jsonb_ops | t | jsonb | NULL
| docs_expr_string_to_array_idx | gin | 0 0 | jsonb_ops | t | jsonb | NULL
| docs_pkey | btree | 1 | int4_ops | t | integer | NULL
| mixed | gin | 4 5 2 | int4_ops | t | integer | NULL
| part | gin | 3 | array_ops | t | anyarray | NULL
| paths | gin | 2 | jsonb_path_ops | f | jsonb | {gin_pending_list_limit=128,fastupdate=on}
SELECT amname, pg_indexam_has_property(oid, 'can_order') AS sorts, pg_indexam_has_property(oid, 'can_multi_col') AS several
  FROM pg_am WHERE amtype = 'i' ORDER BY oid;
: amname name | sorts boolean | several boolean
| btree | t | t
| hash | f | f
| gist | f | t
| gin | f | t
| brin | f | t
| spgist | f | f
SELECT pg_index_has_property('paths', 'clusterable'), pg_index_column_has_property('paths', 1, 'orderable');
: pg_index_has_property boolean | pg_index_column_has_property boolean
| f | f
SELECT gin_clean_pending_list('paths');
: gin_clean_pending_list bigint
| 0
SELECT gin_clean_pending_list('docs_pkey');
! 42809
SELECT id FROM docs WHERE body @> '{"a": 1}' ORDER BY id;
: id integer
| 1
| 2
SELECT id FROM docs WHERE body @> '{"l": [{"x": 1, "y": 2}]}';
: id integer
| 1
SELECT id FROM docs WHERE body ? 'a' AND n = 2 ORDER BY id;
: id integer
| 2
| 3
SELECT id FROM docs WHERE body @> '{}' ORDER BY id;
: id integer
| 1
| 2
SELECT id FROM docs WHERE body @@ '$.l.y == 2' ORDER BY id;
: id integer
| 1
| 2
SELECT id FROM docs WHERE tags <@ '{p,q}' AND n > 0 ORDER BY id;
: id integer
| 1
| 3
SELECT id, title FROM docs WHERE body @> '{"a": 1}' ORDER BY id FOR UPDATE;
: id integer | title text
| 1 | one
| 2 | two
DROP EXTENSION btree_gin;
! 2BP01
DROP EXTENSION btree_gin CASCADE;
= DROP EXTENSION
CREATE TABLE twin (LIKE docs INCLUDING ALL);
= CREATE TABLE
INSERT INTO twin SELECT * FROM docs;
= INSERT 0 4
SELECT count(*) FROM pg_indexes WHERE tablename = 'twin' AND indexdef LIKE '%USING gin%';
: count bigint
| 5
SELECT id FROM twin WHERE body @> '"a"';
: id integer
| 3
ALTER TABLE docs RENAME body TO content;
= ALTER TABLE
ALTER TABLE docs ALTER tags TYPE text[];
= ALTER TABLE
SELECT id FROM docs WHERE tags && '{q}' AND n > 0 ORDER BY id;
: id integer
| 1
| 2
ALTER TABLE docs ALTER tags TYPE int[] USING ARRAY[id];
= ALTER TABLE
SELECT id FROM docs WHERE tags && '{2}' AND n > 0;
: id integer
| 2
ALTER TABLE docs ALTER tags TYPE text;
! 42704
ALTER TABLE docs ALTER tags TYPE jsonb USING to_jsonb(tags);
= ALTER TABLE
SELECT id FROM docs WHERE tags @> '[2]' AND n > 0;
: id integer
| 2
ALTER TABLE docs ALTER id TYPE bigint;
= ALTER TABLE
ALTER TABLE docs DROP CONSTRAINT docs_pkey;
= ALTER TABLE
REINDEX TABLE docs;
= REINDEX
SELECT id FROM docs WHERE content @> '{"a": 1}' ORDER BY id;
: id bigint
| 1
| 2
ALTER TABLE docs DROP content;
= ALTER TABLE
SELECT indexname FROM pg_indexes WHERE tablename = 'docs' ORDER BY 1;
: indexname name
| casted
| part
TRUNCATE twin;
= TRUNCATE TABLE
SELECT count(*) FROM twin WHERE body @> '"a"';
: count bigint
| 0

-- The keys of an enum follow its labels.
CREATE TYPE mood AS ENUM ('low', 'high');
= CREATE TYPE
CREATE DOMAIN document AS jsonb CHECK (VALUE <> '0');
= CREATE DOMAIN
CREATE TABLE days (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), moods mood[], notes document);
= CREATE TABLE
CREATE INDEX ON days USING gin (moods, notes);
= CREATE INDEX
INSERT INTO days (moods, notes) VALUES ('{low}', '[1]'), ('{high}', '[2]');
= INSERT 0 2
ALTER TYPE mood ADD VALUE 'flat' BEFORE 'high';
= ALTER TYPE
ALTER TYPE mood RENAME VALUE 'low' TO 'down';
= ALTER TYPE
INSERT INTO days (moods, notes) VALUES ('{flat,down}', '[2]');
= INSERT 0 1
SELECT moods::text FROM days WHERE moods @> '{high}';
: moods text
| {high}
SELECT moods::text FROM days WHERE moods @> '{down}' AND notes @> '2';
: moods text
| {flat,down}

-- Each partition gets the index.
CREATE TABLE events (day int, body jsonb) PARTITION BY LIST (day);
= CREATE TABLE
CREATE TABLE events_1 PARTITION OF events FOR VALUES IN (1);
= CREATE TABLE
CREATE INDEX ON events USING gin (body jsonb_path_ops);
= CREATE INDEX
CREATE TABLE events_2 PARTITION OF events FOR VALUES IN (2);
= CREATE TABLE
CREATE TABLE events_3 (body jsonb, day int);
= CREATE TABLE
INSERT INTO events_3 VALUES ('{"k": 1}', 3);
= INSERT 0 1
ALTER TABLE events ATTACH PARTITION events_3 FOR VALUES IN (3);
= ALTER TABLE
INSERT INTO events VALUES (1, '{"k": 1}'), (2, '{"k": 2}');
= INSERT 0 2
UPDATE events SET day = 2 WHERE body @> '{"k": 1}' AND day = 1;
= UPDATE 1
SELECT day FROM events WHERE body @> '{"k": 1}' ORDER BY day;
: day integer
| 2
| 3
SELECT indexdef FROM pg_indexes WHERE tablename LIKE 'events%' ORDER BY indexname;
: indexdef text
| CREATE INDEX events_1_body_idx ON public.events_1 USING gin (body jsonb_path_ops)
| CREATE INDEX events_2_body_idx ON public.events_2 USING gin (body jsonb_path_ops)
| CREATE INDEX events_3_body_idx ON public.events_3 USING gin (body jsonb_path_ops)
| CREATE INDEX events_body_idx ON ONLY public.events USING gin (body jsonb_path_ops)
CREATE MATERIALIZED VIEW recent AS SELECT * FROM events;
= SELECT 3
CREATE INDEX ON recent USING gin (body);
= CREATE INDEX
DELETE FROM events WHERE day = 3;
= DELETE 1
REFRESH MATERIALIZED VIEW recent;
= REFRESH MATERIALIZED VIEW
SELECT day FROM recent WHERE body @> '{"k": 1}';
: day integer
| 2
CREATE TEMP TABLE scratch (tags int[]);
= CREATE TABLE
BEGIN;
= BEGIN
INSERT INTO scratch VALUES ('{1,2}'), ('{2,3}');
= INSERT 0 2
CREATE INDEX ON scratch USING gin (tags);
= CREATE INDEX
UPDATE scratch SET tags = '{3,4}' WHERE tags @> '{1}';
= UPDATE 1
COMMIT;
= COMMIT
SELECT (SELECT count(*) FROM scratch WHERE tags @> ARRAY[n]) FROM generate_series(1, 4) n ORDER BY n;
: count bigint
| 0
| 1
| 2
| 1
