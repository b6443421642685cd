-- Three-valued logic, and row comparisons.
CREATE TABLE t (id int PRIMARY KEY, a int, b int, f bool);
= CREATE TABLE
INSERT INTO t VALUES (1, 1, 1, true), (2, 1, 2, false), (3, 1, NULL, NULL), (4, NULL, NULL, true), (5, 2, 0, NULL);
= INSERT 0 5
SELECT id, f AND NULL AS x, f OR NULL AS y, NOT f AS z FROM t WHERE id < 4;
: id integer | x boolean | y boolean | z boolean
| 1 | NULL | t | f
| 2 | f | NULL | t
| 3 | NULL | NULL | NULL
SELECT f IS TRUE AS a, f IS NOT TRUE AS b, f IS FALSE AS c, f IS NOT FALSE AS d, f IS UNKNOWN AS e FROM t WHERE id < 4;
: a boolean | b boolean | c boolean | d boolean | e boolean
| t | f | f | t | f
| f | t | t | f | f
| f | t | f | t | t
SELECT id FROM t WHERE a = NULL OR NOT (a = NULL);
: id integer
SELECT id FROM t WHERE NULL;
: id integer
SELECT id FROM t WHERE a = a;
: id integer
| 1
| 2
| 3
| 5
SELECT id FROM t WHERE NOT (a = b);
: id integer
| 2
| 5
SELECT id FROM t WHERE f OR NOT f;
: id integer
| 1
| 2
| 4
SELECT id FROM t WHERE NOT (a = 2 AND b = 0);
: id integer
| 1
| 2
| 3
SELECT id FROM t WHERE NOT (a = 2 OR f);
: id integer
| 2
SELECT id FROM t WHERE (a < b) IS NOT TRUE;
: id integer
| 1
| 3
| 4
| 5
SELECT id FROM t WHERE a IS NOT DISTINCT FROM b;
: id integer
| 1
| 4
SELECT id FROM t WHERE b IS DISTINCT FROM 1;
: id integer
| 2
| 3
| 4
| 5
SELECT id, b IN (1, NULL) AS x, b NOT IN (1, NULL) AS y, b NOT IN (1, 5) AS z FROM t WHERE id < 4;
: id integer | x boolean | y boolean | z boolean
| 1 | t | f | f
| 2 | NULL | NULL | t
| 3 | NULL | NULL | NULL
SELECT id FROM t WHERE a NOT IN (2, NULL);
: id integer
SELECT id FROM t WHERE a NOT IN (b, 7);
: id integer
| 2
| 5
SELECT id FROM t WHERE a NOT BETWEEN 2 AND b;
: id integer
| 1
| 2
| 3
| 5
SELECT id FROM t WHERE a <> ALL ('{}'::int[]);
: id integer
| 1
| 2
| 3
| 4
| 5
SELECT 1 = ANY (NULL::int[]) AS a, NULL = ANY ('{}'::int[]) AS b, 1 = ANY ('{2,NULL}') AS c, 1 > ALL ('{2,NULL}') AS d;
: a boolean | b boolean | c boolean | d boolean
| NULL | f | NULL | f
SELECT id, CASE b WHEN NULL THEN 'null' WHEN 1 THEN 'one' ELSE 'other' END FROM t WHERE id < 4;
: id integer | case text
| 1 | one
| 2 | other
| 3 | other
SELECT id, a * 0 AS x, b - b AS y, greatest(a, b), a / nullif(b, 0) AS z FROM t WHERE id > 2;
: id integer | x integer | y integer | greatest integer | z integer
| 3 | 0 | NULL | 1 | NULL
| 4 | NULL | NULL | NULL | NULL
| 5 | 0 | 0 | 2 | NULL
-- A branch that is not taken raises no error.
SELECT id FROM t WHERE CASE WHEN b = 0 THEN false ELSE a / b = 1 END;
: id integer
| 1
SELECT sum(CASE WHEN b <> 0 THEN 10 / b END), sum(10 / b) FILTER (WHERE b <> 0) FROM t;
: sum bigint | sum bigint
| 15 | 15
SELECT coalesce(a, 1 / b) FROM t WHERE id = 5;
: coalesce integer
| 2
SELECT sum(10 / b) FROM t WHERE b <> 0;
: sum bigint
| 15

SELECT id FROM t WHERE (a, b) = (1, 2);
: id integer
| 2
SELECT id FROM t WHERE (a, b) <> (2, 0);
: id integer
| 1
| 2
| 3
SELECT id FROM t WHERE (a, b) > (1, 1);
: id integer
| 2
| 5
SELECT id FROM t WHERE ROW(a, b) <= ROW(2, NULL);
: id integer
| 1
| 2
| 3
SELECT id FROM t WHERE (a, b) IN ((1, 1), (2, 0), (1, NULL));
: id integer
| 1
| 5
SELECT id FROM t WHERE (a, b) NOT IN ((1, 1), (3, 3));
: id integer
| 2
| 5
SELECT id, (a, b) IS NULL AS x, (a, b) IS NOT NULL AS y FROM t WHERE id IN (1, 3, 4);
: id integer | x boolean | y boolean
| 1 | f | t
| 3 | f | f
| 4 | t | f
SELECT id FROM t WHERE (a, b) IS NOT DISTINCT FROM (1, NULL);
: id integer
| 3
