CREATE TABLE t (id int PRIMARY KEY, de text COLLATE "de-x-icu", sv varchar(9) COLLATE "sv-x-icu", c text COLLATE "C", plain text);
INSERT INTO t SELECT n, w, w, w, w FROM unnest('{b,Ä,a,Z,ä,B,NULL}'::text[]) WITH ORDINALITY AS u (w, n);
CREATE INDEX ON t (de);
CREATE INDEX ON t (plain COLLATE "sv-x-icu" DESC, c COLLATE "C", lower(de) COLLATE "POSIX");

-- Order and comparisons.
SELECT de FROM t ORDER BY de;
SELECT sv FROM t ORDER BY sv COLLATE "C" DESC LIMIT 4;
SELECT array_agg(sv ORDER BY sv), array_agg(DISTINCT de), array_agg(c ORDER BY plain || de), min(de), max(de), max(sv), max(c) FROM t;
SELECT id FROM t WHERE de < 'b';
SELECT id FROM t WHERE de BETWEEN 'ä' AND 'B' AND de IN ('b', 'Ä', 'A') AND (de, id) > ('a', 1) AND de < ALL ('{C,d}');
SELECT id, rank() OVER (ORDER BY de), min(de) OVER (ORDER BY id), greatest(de, 'b'), least(sv, 'ä') FROM t;
SELECT x FROM (SELECT CASE WHEN id > 0 THEN de ELSE '' END AS x FROM t UNION SELECT 'c') s ORDER BY 1;
SELECT DISTINCT upper(de) FROM t ORDER BY 1;
SELECT de FROM t GROUP BY de HAVING max(de) > 'b' ORDER BY ARRAY[de];
SELECT x FROM t, unnest(ARRAY[de, 'C']) x WHERE id = 1 ORDER BY x;
SELECT percentile_disc(0.1) WITHIN GROUP (ORDER BY de) FROM t;
SELECT 'a' < 'B' COLLATE "en-US-x-icu", ('a' COLLATE "und-x-icu" || 'b')::varchar < 'B', 'a' < 'B' COLLATE "default";
@ ["b"]
SELECT count(*) FROM t WHERE plain < $1 COLLATE "de-x-icu";

-- Case.
SELECT upper('äßi' COLLATE "C"), upper('äßi' COLLATE "de-x-icu"), upper('i' COLLATE "tr-x-icu"), lower('IΟΣ' COLLATE "tr-x-icu");
SELECT initcap('it''s éCOLE a_b-c' COLLATE "en-x-icu"), initcap('it''s éCOLE a_b-c' COLLATE "C");
SELECT c ILIKE 'ä', de ILIKE 'ä', de LIKE 'Ä%' FROM t WHERE id = 2;

-- Conflicts.
SELECT de < sv FROM t;
SELECT de || sv, de < sv COLLATE "C" FROM t WHERE id = 1;
SELECT id FROM t ORDER BY de || sv;
SELECT de FROM t UNION SELECT sv FROM t;
SELECT de COLLATE "C" < sv COLLATE "POSIX" FROM t;
SELECT 1 COLLATE "C";
SELECT 'a' COLLATE "nowhere";
CREATE TABLE bad (a int COLLATE "C");

-- CREATE COLLATION.
CREATE COLLATION numbers (provider = icu, locale = 'en-u-kn-true');
CREATE COLLATION phone (provider = icu, locale = 'de@collation=phonebook');
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE COLLATION t FROM "C";
CREATE COLLATION IF NOT EXISTS t (locale = 'C');
CREATE COLLATION t (locale = 'C');
CREATE COLLATION bad (provider = icu);
CREATE COLLATION bad (locale = 'C', deterministic = false);
CREATE COLLATION bad FROM "default";
SELECT 'a9' < 'a10' COLLATE numbers, 'Göbel' < 'Goda' COLLATE public.phone, 'a' = 'A' COLLATE ci, 'a' = 'á' COLLATE ci;
COMMENT ON COLLATION ci IS 'ignores case';
SELECT collname, collprovider, collisdeterministic, collcollate, colliculocale, obj_description(oid, 'pg_collation')
  FROM pg_collation WHERE collnamespace = 'public'::regnamespace;

-- A nondeterministic collation.
CREATE TABLE users (name text COLLATE ci PRIMARY KEY, team text COLLATE ci);
CREATE TABLE posts (author text COLLATE ci REFERENCES users ON DELETE CASCADE);
INSERT INTO users VALUES ('Ann', 'red'), ('bob', 'RED'), ('Cy', 'blue');
INSERT INTO users VALUES ('ANN');
INSERT INTO users VALUES ('ANN') ON CONFLICT (name) DO NOTHING;
INSERT INTO posts VALUES ('ann'), ('BOB');
SELECT name, author FROM users JOIN posts ON author = name;
SELECT name FROM users WHERE name IN ('ANN', 'cy') AND name IN (SELECT author FROM posts);
SELECT name FROM users WHERE name = 'ANN' COLLATE "C";
SELECT lower(team), count(*) FROM users GROUP BY ROLLUP (team);
SELECT name, team, count(*) OVER (PARTITION BY team) FROM users GROUP BY name;
SELECT count(DISTINCT team), (SELECT count(*) FROM (SELECT DISTINCT team FROM users) s) FROM users;
SELECT count(*) FROM (SELECT name FROM users UNION SELECT author FROM posts) s;
SELECT name FROM users EXCEPT SELECT author FROM posts;
SELECT count(*) FROM (SELECT FROM users ORDER BY team DESC FETCH FIRST 1 ROW WITH TIES) s;
SELECT name LIKE 'a%' FROM users;
CREATE INDEX ON users (team text_pattern_ops);
DELETE FROM users WHERE name = 'Bob';
TABLE posts;

-- The catalog, and changes.
CREATE TABLE copied AS SELECT de, plain COLLATE numbers AS n FROM t;
ALTER TABLE copied ADD more text COLLATE "POSIX" UNIQUE, ALTER de TYPE text;
CREATE UNIQUE INDEX ON copied (de);
ALTER TABLE copied ALTER de TYPE text COLLATE ci;
ALTER TABLE t ALTER de TYPE varchar(20) COLLATE "sv-x-icu" USING de;
SELECT id FROM t WHERE de > 'z';
ALTER COLLATION numbers RENAME TO counted;
SELECT table_name, column_name, collation_schema, collation_name FROM information_schema.columns WHERE table_name IN ('t', 'copied');
SELECT pg_get_indexdef('t_de_idx'::regclass), collname FROM pg_index JOIN pg_collation c ON c.oid = indcollation[0] WHERE indexrelid = 't_de_idx'::regclass;
CREATE INDEX by_phone ON t (plain COLLATE phone DESC, c COLLATE "C");
SELECT pg_get_indexdef('by_phone'::regclass);
CREATE VIEW v AS SELECT plain COLLATE ci AS word FROM t;
SELECT * FROM v WHERE word = 'z';
DROP COLLATION phone;
DROP COLLATION counted;
DROP COLLATION phone, counted, ci, t CASCADE;
DROP COLLATION IF EXISTS ci;
SELECT to_regclass('by_phone'), to_regclass('v'), * FROM copied WHERE de = 'a';
