CREATE TABLE t (id int PRIMARY KEY, de text COLLATE "de-x-icu", sv varchar(9) COLLATE "sv-x-icu", c text COLLATE "C", plain text);
= CREATE TABLE
INSERT INTO t SELECT n, w, w, w, w FROM unnest('{b,Ä,a,Z,ä,B,NULL}'::text[]) WITH ORDINALITY AS u (w, n);
= INSERT 0 7
CREATE INDEX ON t (de);
= CREATE INDEX
CREATE INDEX ON t (plain COLLATE "sv-x-icu" DESC, c COLLATE "C", lower(de) COLLATE "POSIX");
= CREATE INDEX

-- Order and comparisons.
SELECT de FROM t ORDER BY de;
: de text
| a
| ä
| Ä
| b
| B
| Z
| NULL
SELECT sv FROM t ORDER BY sv COLLATE "C" DESC LIMIT 4;
: sv character varying
| NULL
| ä
| Ä
| b
SELECT array_agg(sv ORDER BY sv), array_agg(DISTINCT de), array_agg(c ORDER BY plain || de), min(de), max(de), max(sv), max(c) FROM t;
: array_agg character varying[] | array_agg text[] | array_agg text[] | min text | max text | max text | max text
| {a,b,B,Z,ä,Ä,NULL} | {a,ä,Ä,b,B,Z,NULL} | {a,ä,Ä,b,B,Z,NULL} | a | Z | Ä | ä
SELECT id FROM t WHERE de < 'b';
: id integer
| 2
| 3
| 5
SELECT id FROM t WHERE de BETWEEN 'ä' AND 'B' AND de IN ('b', 'Ä', 'A') AND (de, id) > ('a', 1) AND de < ALL ('{C,d}');
: id integer
| 1
| 2
SELECT id, rank() OVER (ORDER BY de), min(de) OVER (ORDER BY id), greatest(de, 'b'), least(sv, 'ä') FROM t;
: id integer | rank bigint | min text | greatest text | least character varying
| 3 | 1 | a | b | a
| 5 | 2 | a | b | ä
| 2 | 3 | Ä | b | ä
| 1 | 4 | b | b | b
| 6 | 5 | a | B | B
| 4 | 6 | a | Z | Z
| 7 | 7 | a | b | ä
SELECT x FROM (SELECT CASE WHEN id > 0 THEN de ELSE '' END AS x FROM t UNION SELECT 'c') s ORDER BY 1;
: x text
| a
| ä
| Ä
| b
| B
| c
| Z
| NULL
SELECT DISTINCT upper(de) FROM t ORDER BY 1;
: upper text
| A
| Ä
| B
| Z
| NULL
SELECT de FROM t GROUP BY de HAVING max(de) > 'b' ORDER BY ARRAY[de];
: de text
| B
| Z
SELECT x FROM t, unnest(ARRAY[de, 'C']) x WHERE id = 1 ORDER BY x;
: x text
| b
| C
SELECT percentile_disc(0.1) WITHIN GROUP (ORDER BY de) FROM t;
: percentile_disc text
| a
SELECT 'a' < 'B' COLLATE "en-US-x-icu", ('a' COLLATE "und-x-icu" || 'b')::varchar < 'B', 'a' < 'B' COLLATE "default";
: ?column? boolean | ?column? boolean | ?column? boolean
| t | t | f
@ ["b"]
SELECT count(*) FROM t WHERE plain < $1 COLLATE "de-x-icu";
: count bigint
| 3

-- Case.
SELECT upper('äßi' COLLATE "C"), upper('äßi' COLLATE "de-x-icu"), upper('i' COLLATE "tr-x-icu"), lower('IΟΣ' COLLATE "tr-x-icu");
: upper text | upper text | upper text | lower text
| äßI | ÄSSI | İ | ıος
SELECT initcap('it''s éCOLE a_b-c' COLLATE "en-x-icu"), initcap('it''s éCOLE a_b-c' COLLATE "C");
: initcap text | initcap text
| It's École A_b-C | It'S éCole A_B-C
SELECT c ILIKE 'ä', de ILIKE 'ä', de LIKE 'Ä%' FROM t WHERE id = 2;
: ?column? boolean | ?column? boolean | ?column? boolean
| f | t | t

-- Conflicts.
SELECT de < sv FROM t;
! 42P22
SELECT de || sv, de < sv COLLATE "C" FROM t WHERE id = 1;
: ?column? text | ?column? boolean
| bb | f
SELECT id FROM t ORDER BY de || sv;
! 42P21
SELECT de FROM t UNION SELECT sv FROM t;
! 42P21
SELECT de COLLATE "C" < sv COLLATE "POSIX" FROM t;
! 42P21
SELECT 1 COLLATE "C";
! 42804
SELECT 'a' COLLATE "nowhere";
! 42704
CREATE TABLE bad (a int COLLATE "C");
! 42804

-- CREATE COLLATION.
CREATE COLLATION numbers (provider = icu, locale = 'en-u-kn-true');
= CREATE COLLATION
CREATE COLLATION phone (provider = icu, locale = 'de@collation=phonebook');
= CREATE COLLATION
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
= CREATE COLLATION
CREATE COLLATION t FROM "C";
= CREATE COLLATION
CREATE COLLATION IF NOT EXISTS t (locale = 'C');
= CREATE COLLATION
CREATE COLLATION t (locale = 'C');
! 42710
CREATE COLLATION bad (provider = icu);
! 42P17
CREATE COLLATION bad (locale = 'C', deterministic = false);
! 0A000
CREATE COLLATION bad FROM "default";
! 42P17
SELECT 'a9' < 'a10' COLLATE numbers, 'Göbel' < 'Goda' COLLATE public.phone, 'a' = 'A' COLLATE ci, 'a' = 'á' COLLATE ci;
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | f
COMMENT ON COLLATION ci IS 'ignores case';
= COMMENT
SELECT collname, collprovider, collisdeterministic, collcollate, colllocale, obj_description(oid, 'pg_collation')
  FROM pg_collation WHERE collnamespace = 'public'::regnamespace;
: collname name | collprovider "char" | collisdeterministic boolean | collcollate text | colllocale text | obj_description text
| numbers | i | t | NULL | en-u-kn | NULL
| phone | i | t | NULL | de-u-co-phonebk | NULL
| ci | i | f | NULL | und-u-ks-level2 | ignores case
| t | c | t | C | NULL | NULL

-- A nondeterministic collation.
CREATE TABLE users (name text COLLATE ci PRIMARY KEY, team text COLLATE ci);
= CREATE TABLE
CREATE TABLE posts (author text COLLATE ci REFERENCES users ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO users VALUES ('Ann', 'red'), ('bob', 'RED'), ('Cy', 'blue');
= INSERT 0 3
INSERT INTO users VALUES ('ANN');
! 23505
INSERT INTO users VALUES ('ANN') ON CONFLICT (name) DO NOTHING;
= INSERT 0 0
INSERT INTO posts VALUES ('ann'), ('BOB');
= INSERT 0 2
SELECT name, author FROM users JOIN posts ON author = name;
: name text | author text
| Ann | ann
| bob | BOB
SELECT name FROM users WHERE name IN ('ANN', 'cy') AND name IN (SELECT author FROM posts);
: name text
| Ann
SELECT name FROM users WHERE name = 'ANN' COLLATE "C";
: name text
SELECT lower(team), count(*) FROM users GROUP BY ROLLUP (team);
: lower text | count bigint
| NULL | 3
| blue | 1
| red | 2
SELECT name, team, count(*) OVER (PARTITION BY team) FROM users GROUP BY name;
: name text | team text | count bigint
| Cy | blue | 1
| Ann | red | 2
| bob | RED | 2
SELECT count(DISTINCT team), (SELECT count(*) FROM (SELECT DISTINCT team FROM users) s) FROM users;
: count bigint | count bigint
| 2 | 2
SELECT count(*) FROM (SELECT name FROM users UNION SELECT author FROM posts) s;
: count bigint
| 3
SELECT name FROM users EXCEPT SELECT author FROM posts;
: name text
| Cy
SELECT count(*) FROM (SELECT FROM users ORDER BY team DESC FETCH FIRST 1 ROW WITH TIES) s;
: count bigint
| 2
-- LIKE is not supported with such a collation.
SELECT name LIKE 'a%' FROM users;
: ?column? boolean
| t
| f
| f
~ ! 0A000
CREATE INDEX ON users (team text_pattern_ops);
! 0A000
DELETE FROM users WHERE name = 'Bob';
= DELETE 1
TABLE posts;
: author text
| ann

-- The catalog, and changes.
CREATE TABLE copied AS SELECT de, plain COLLATE numbers AS n FROM t;
= SELECT 7
ALTER TABLE copied ADD more text COLLATE "POSIX" UNIQUE, ALTER de TYPE text;
= ALTER TABLE
CREATE UNIQUE INDEX ON copied (de);
= CREATE INDEX
ALTER TABLE copied ALTER de TYPE text COLLATE ci;
! 23505
ALTER TABLE t ALTER de TYPE varchar(20) COLLATE "sv-x-icu" USING de;
= ALTER TABLE
SELECT id FROM t WHERE de > 'z';
: id integer
| 2
| 4
| 5
ALTER COLLATION numbers RENAME TO counted;
= ALTER COLLATION
SELECT table_name, column_name, collation_schema, collation_name FROM information_schema.columns WHERE table_name IN ('t', 'copied');
: table_name name | column_name name | collation_schema name | collation_name name
| t | id | NULL | NULL
| copied | de | NULL | NULL
| t | plain | NULL | NULL
| t | c | pg_catalog | C
| copied | more | pg_catalog | POSIX
| t | de | pg_catalog | sv-x-icu
| t | sv | pg_catalog | sv-x-icu
| copied | n | public | counted
SELECT pg_get_indexdef('t_de_idx'::regclass), collname FROM pg_index JOIN pg_collation c ON c.oid = indcollation[0] WHERE indexrelid = 't_de_idx'::regclass;
: pg_get_indexdef text | collname name
| CREATE INDEX t_de_idx ON public.t USING btree (de) | sv-x-icu
CREATE INDEX by_phone ON t (plain COLLATE phone DESC, c COLLATE "C");
= CREATE INDEX
SELECT pg_get_indexdef('by_phone'::regclass);
: pg_get_indexdef text
| CREATE INDEX by_phone ON public.t USING btree (plain COLLATE phone DESC, c)
CREATE VIEW v AS SELECT plain COLLATE ci AS word FROM t;
= CREATE VIEW
SELECT * FROM v WHERE word = 'z';
: word text
| Z
DROP COLLATION phone;
! 2BP01
DROP COLLATION counted;
! 2BP01
DROP COLLATION phone, counted, ci, t CASCADE;
= DROP COLLATION
DROP COLLATION IF EXISTS ci;
= DROP COLLATION
SELECT to_regclass('by_phone'), to_regclass('v'), * FROM copied WHERE de = 'a';
: to_regclass regclass | to_regclass regclass | de text | more text
| NULL | NULL | a | NULL

SELECT rank('b') WITHIN GROUP (ORDER BY k COLLATE "en-x-icu"), getdatabaseencoding() FROM unnest('{a,B,c}'::text[]) k;
: rank bigint | getdatabaseencoding name
| 2 | UTF8
