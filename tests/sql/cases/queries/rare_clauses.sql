CREATE TABLE t (a int PRIMARY KEY, b int);
= CREATE TABLE
INSERT INTO t VALUES (1, 2), (2, 3), (3, 1), (4, 1);
= INSERT 0 4
SELECT N'it''s', length(n'a  ');
: bpchar character | length integer
| it's | 1
SELECT a BETWEEN SYMMETRIC 3 AND 1 + 1, a NOT BETWEEN ASYMMETRIC 3 AND 2, a BETWEEN SYMMETRIC NULL AND 2 FROM t;
: ?column? boolean | ?column? boolean | ?column? boolean
| f | t | NULL
| t | t | NULL
| t | t | NULL
| f | t | NULL
SELECT 1 = ANY (VALUES (1), (3)), (VALUES (2)), ((SELECT 1) UNION (SELECT 1)), 'ab' LIKE ALL (ARRAY['a%', '%b']);
: ?column? boolean | column1 integer | ?column? integer | ?column? boolean
| t | 2 | 1 | t
SELECT '[1]'::jsonb @> ANY (ARRAY['2', '1']::jsonb[]);
: ?column? boolean
| t
SELECT top, qualify.a minus, sample, exists FROM (SELECT a, 1 top, 2 sample, 3 exists FROM t settings) qualify WHERE a = 1;
: top integer | minus integer | sample integer | exists integer
| 1 | 1 | 2 | 3
SELECT * FROM ROWS FROM (generate_series(1, 3), unnest(ARRAY['x', 'y'])) WITH ORDINALITY r (n);
: n integer | unnest text | ordinality bigint
| 1 | x | 1
| 2 | y | 2
| 3 | NULL | 3
SELECT 1, rows FROM (SELECT (1) AS rows) s;
: ?column? integer | rows integer
| 1 | 1

-- Locking clauses
SELECT x.a FROM t x JOIN t y ON x.b = y.a LEFT JOIN t z ON false FOR UPDATE OF x, y NOWAIT FOR KEY SHARE OF x;
: a integer
| 1
| 2
| 3
| 4
WITH one AS (SELECT 1 AS k) SELECT a FROM t, one, generate_series(1, 1) WHERE a = k FOR UPDATE;
: a integer
| 1
SELECT * FROM (SELECT a + b AS c FROM t WHERE b = 1) s ORDER BY c LIMIT 1 FOR UPDATE;
: c integer
| 4
(SELECT a FROM t) ORDER BY b DESC LIMIT 1 FOR READ ONLY;
: a integer
| 2
SELECT a FROM t ORDER BY a FETCH FIRST ROW WITH TIES FOR UPDATE SKIP LOCKED;
! 42601

-- A view stores these clauses as text.
CREATE VIEW frames AS SELECT a,
  sum(a) OVER (ORDER BY a ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING EXCLUDE CURRENT ROW) AS others,
  sum(a) OVER (w RANGE BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING EXCLUDE TIES) AS ties,
  first_value(b) OVER (PARTITION BY a > 0 ORDER BY b GROUPS BETWEEN CURRENT ROW AND 1 FOLLOWING EXCLUDE GROUP) AS next,
  count(*) OVER (ORDER BY date '2020-01-01' + a RANGE '1 day'::interval PRECEDING EXCLUDE NO OTHERS) AS days
FROM t, ROWS FROM (abs(1), abs(2)) r (x, y) WHERE a BETWEEN SYMMETRIC 9 AND 0 WINDOW w AS (ORDER BY b);
= CREATE VIEW
TABLE frames;
: a integer | others bigint | ties bigint | next integer | days bigint
| 3 | 6 | 6 | 2 | 2
| 4 | 3 | 7 | 2 | 2
| 1 | 2 | 10 | 3 | 1
| 2 | 4 | 10 | NULL | 2
CREATE VIEW sets AS SELECT b, count(*) FROM t GROUP BY DISTINCT GROUPING SETS (ROLLUP (b), GROUPING SETS ((), (b)));
= CREATE VIEW
TABLE sets;
: b integer | count bigint
| NULL | 4
| 3 | 1
| 2 | 1
| 1 | 2
CREATE VIEW walk AS WITH RECURSIVE w (n) AS (SELECT 4 UNION ALL SELECT b FROM t JOIN w ON a = n)
SEARCH BREADTH FIRST BY n SET place CYCLE n SET seen TO 'y' DEFAULT 'n' USING path SELECT n, place::text, seen, path::text FROM w;
= CREATE VIEW
TABLE walk;
: n integer | place text | seen text | path text
| 4 | (0,4) | n | {(4)}
| 1 | (1,1) | n | {(4),(1)}
| 2 | (2,2) | n | {(4),(1),(2)}
| 3 | (3,3) | n | {(4),(1),(2),(3)}
| 1 | (4,1) | y | {(4),(1),(2),(3),(1)}
WITH RECURSIVE w AS (SELECT 1 AS n UNION SELECT a FROM w, t WHERE b = n) SEARCH DEPTH FIRST BY n SET place CYCLE n SET seen USING path
SELECT n, seen FROM w ORDER BY place;
: n integer | seen boolean
| 1 | f
| 3 | f
| 2 | f
| 1 | t
| 4 | f
WITH RECURSIVE w AS (SELECT 1 AS n) CYCLE n SET seen USING path SELECT * FROM w;
! 42601
CREATE RECURSIVE VIEW three (n) AS SELECT 1 UNION ALL SELECT n + 1 FROM three WHERE n < 3;
= CREATE VIEW
TABLE three;
: n integer
| 1
| 2
| 3
WITH RECURSIVE x AS (SELECT * FROM y, t), y AS (SELECT n + 1 FROM t), t AS (SELECT 7 AS n) SELECT * FROM x;
: ?column? integer | n integer
| 8 | 7
WITH RECURSIVE x AS (SELECT * FROM y), y AS (SELECT * FROM x) SELECT * FROM x;
! 0A000

-- An aggregate belongs to the innermost query whose columns it reads.
SELECT (SELECT max(t.a)), (SELECT count(*) FILTER (WHERE t.b = 1)) FROM t;
: max integer | count bigint
| 4 | 2
SELECT b FROM t o GROUP BY b HAVING EXISTS (SELECT FROM t WHERE a = sum(o.a));
: b integer
| 3
| 2
SELECT (SELECT grouping(b)) FROM t GROUP BY ROLLUP (b);
: grouping integer
| 1
| 0
| 0
| 0
SELECT a, (SELECT max(t.b)) FROM t;
! 42803
SELECT a FROM t WHERE a = (SELECT max(t.b));
! 42803
SELECT 1 FROM t, LATERAL (SELECT max(t.b)) s;
! 42803
SELECT (SELECT percentile_disc(f) WITHIN GROUP (ORDER BY a) FROM (VALUES (0.5)) v (f) GROUP BY f) FROM t;
! 42803

SELECT DISTINCT FROM t;
! 42601
SELECT ROW() = ROW();
! 0A000
SELECT (ARRAY[1])[1][1][1][1][1][1][1];
! 54000
SELECT 1 ORDER BY 1 FETCH FIRST NULL ROWS WITH TIES;
! 2201W
BEGIN;
= BEGIN
DECLARE c NO SCROLL CURSOR FOR SELECT generate_series(1, 5);
= DECLARE CURSOR
FETCH ABSOLUTE 2 FROM c;
: generate_series integer
| 2
= FETCH 1
FETCH ABSOLUTE 2 FROM c;
! 55000
ROLLBACK;
= ROLLBACK

SELECT interval + 1, interval * 2, interval x, cube FROM (SELECT 1 AS interval, 2 AS cube) s WHERE interval IN (1) GROUP BY interval, cube;
: ?column? integer | ?column? integer | x integer | cube integer
| 2 | 2 | 1 | 2
SELECT t.*::text, ROW(ROW(a)) IN (SELECT ROW(1)) FROM t;
: t text | ?column? boolean
| (1,2) | t
| (2,3) | f
| (3,1) | f
| (4,1) | f
SELECT x, count(*) OVER (ORDER BY x RANGE BETWEEN 'inf' PRECEDING AND 'inf' PRECEDING) FROM unnest('{-inf,1,inf,NaN,NULL}'::float8[]) x;
: x double precision | count bigint
| -Infinity | 1
| 1 | 1
| Infinity | 3
| NaN | 1
| NULL | 1
INSERT INTO t VALUES (generate_series(5, 6), DEFAULT) RETURNING *;
: a integer | b integer
| 5 | NULL
| 6 | NULL
= INSERT 0 2

-- The row of a subquery without a match is null, and not a row of nulls.
SELECT a, to_json(s) FROM t LEFT JOIN LATERAL (SELECT b WHERE a IN (1, 5)) s ON true;
: a integer | to_json json
| 1 | {"b":2}
| 2 | NULL
| 3 | NULL
| 4 | NULL
| 5 | {"b":null}
| 6 | NULL
WITH c AS (SELECT * FROM t WHERE a > 4) SELECT count(c), count(v.*), count(*) FROM t LEFT JOIN c USING (a) FULL JOIN (VALUES (1), (9)) v (k) ON k = a;
: count bigint | count bigint | count bigint
| 2 | 2 | 7
UPDATE t SET b = 0 FROM (VALUES (1), (2)) v (k) LEFT JOIN (SELECT 2 AS j) s ON j = k WHERE a = k RETURNING a, s::text;
: a integer | s text
| 1 | NULL
| 2 | (2)
= UPDATE 2

CREATE VIEW whole AS TABLE t;
= CREATE VIEW
INSERT INTO t TABLE whole ON CONFLICT DO NOTHING;
= INSERT 0 0
INSERT INTO t (VALUES (7, 0));
= INSERT 0 1
SELECT a FROM whole ORDER BY a DESC FOR UPDATE FETCH FIRST 2 ROWS ONLY;
: a integer
| 7
| 6
