-- A WITH query that reads an outer row is computed once for each such row.
CREATE TABLE t (id int PRIMARY KEY, n int);
= CREATE TABLE
INSERT INTO t VALUES (1, 10), (2, 10), (3, 30);
= INSERT 0 3
CREATE SEQUENCE s;
= CREATE SEQUENCE
SELECT id, (WITH c AS (SELECT n, nextval('s') v) SELECT ARRAY[a.v, b.v, (SELECT v FROM c)] FROM c a, c b) FROM t;
: id integer | array bigint[]
| 1 | {1,1,1}
| 2 | {2,2,2}
| 3 | {3,3,3}
SELECT (WITH c AS (SELECT o.n + nextval('s') v) SELECT count(DISTINCT v) FROM t LEFT JOIN c ON true) FROM t o;
: count bigint
| 1
| 1
| 1
SELECT (WITH c AS (SELECT id FROM t WHERE id <= o.id) SELECT count(*) FROM c, c d, c e, c f, c g JOIN c h USING (id)) FROM t o;
: count bigint
| 1
| 32
| 243
SELECT id, x.* FROM t o, LATERAL (
  WITH a AS (SELECT o.n + nextval('s') v FROM t), b AS (SELECT max(v) m FROM a)
  SELECT v, (TABLE b) m FROM a WHERE v NOT IN (TABLE b) AND EXISTS (SELECT FROM a z WHERE z.v = a.v + 1) ORDER BY v DESC) x;
: id integer | v bigint | m bigint
| 1 | 18 | 19
| 1 | 17 | 19
| 2 | 21 | 22
| 2 | 20 | 22
| 3 | 44 | 45
| 3 | 43 | 45
SELECT id FROM t o WHERE EXISTS (WITH c AS (SELECT o.id k, random() r) SELECT FROM c JOIN c d USING (r) WHERE c.k > 1);
: id integer
| 2
| 3
SELECT n, (WITH c AS (SELECT n k, random() r) SELECT sum(c.k) FROM c FULL JOIN c d USING (r)) FROM t GROUP BY n;
: n integer | sum bigint
| 30 | 30
| 10 | 10
SELECT (WITH a AS (SELECT (WITH b AS (SELECT o.id * i.id k, random()) SELECT sum(b.k) FROM b, b c) v FROM t i)
  SELECT sum(a.v) FROM a, a d) FROM t o;
: sum numeric
| 18
| 36
| 54
UPDATE t SET n = (WITH c AS (SELECT id + nextval('s') v) SELECT c.v + d.v FROM c, c d) RETURNING *;
: id integer | n integer
| 1 | 34
| 2 | 38
| 3 | 42
= UPDATE 3
SELECT id, k FROM t o, LATERAL (WITH c AS (SELECT o.id k, random()) SELECT k FROM c) x FOR UPDATE;
: id integer | k integer
| 1 | 1
| 2 | 2
| 3 | 3
SELECT x.* FROM t o, LATERAL (
  WITH c AS (SELECT id FROM t WHERE id >= o.id FOR UPDATE) SELECT b.id FROM c JOIN t b USING (id) FOR UPDATE OF b) x WHERE x.id = o.id;
: id integer
| 1
| 2
| 3

-- Only the rows that are read are computed.
SELECT (WITH c AS (SELECT o.id + nextval('s') FROM t) SELECT (TABLE c LIMIT 1) - (TABLE c LIMIT 1)) FROM t o;
: ?column? bigint
| 0
| 0
| 0
SELECT currval('s');
: currval bigint
| 21

-- It can read the rows of a recursion's last round, and a recursion can read it.
WITH RECURSIVE r (n) AS (VALUES (1), (2) UNION ALL (WITH w AS (TABLE r) SELECT a.n + b.n FROM w a, w b WHERE a.n < 3 AND b.n < 3))
TABLE r;
: n integer
| 1
| 2
| 2
| 3
| 3
| 4
| 4
WITH RECURSIVE r (n) AS (VALUES (1), (2) UNION ALL (WITH w AS (TABLE r) SELECT n + (SELECT max(n) FROM w) FROM w WHERE n < 9))
TABLE r;
: n integer
| 1
| 2
| 3
| 4
| 7
| 8
| 15
| 16
SELECT (WITH RECURSIVE c AS (SELECT id k, random()), r (i) AS (SELECT k FROM c UNION SELECT i + k FROM r, c WHERE i < 6)
  SELECT sum(i) FROM r) FROM t;
: sum bigint
| 21
| 12
| 9

-- A volatile subquery in FROM also runs once for each outer row, whatever it is joined with.
SELECT (SELECT array_agg(v) FROM t LEFT JOIN (SELECT o.n + nextval('s') v) x ON true) FROM t o;
: array_agg bigint[]
| {56,56,56}
| {61,61,61}
| {66,66,66}

-- The arguments of a sample are computed once for each scan.
SELECT id FROM t TABLESAMPLE BERNOULLI (100 + 0 * nextval('s')) REPEATABLE (nextval('s')) WHERE id > 1 FOR UPDATE;
: id integer
| 2
| 3
SELECT id, (SELECT count(*) FROM t TABLESAMPLE SYSTEM (nextval('s') % 2 * 100) WHERE id >= o.id) FROM t o;
: id integer | count bigint
| 1 | 3
| 2 | 0
| 3 | 1
SELECT currval('s');
: currval bigint
| 29
SELECT id FROM t TABLESAMPLE SYSTEM (101 + random());
! 2202H
