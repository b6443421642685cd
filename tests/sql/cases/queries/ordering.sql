-- ORDER BY, DISTINCT and LIMIT.
CREATE TABLE t (id int PRIMARY KEY, n int, s text);
= CREATE TABLE
INSERT INTO t VALUES (1, 2, 'b'), (2, NULL, 'B'), (3, 1, NULL), (4, 2, 'é'), (5, -1, '');
= INSERT 0 5
SELECT id FROM t ORDER BY n, id DESC;
: id integer
| 5
| 3
| 4
| 1
| 2
SELECT id FROM t ORDER BY n DESC, id;
: id integer
| 2
| 1
| 4
| 3
| 5
SELECT id FROM t ORDER BY n NULLS FIRST, s DESC NULLS LAST;
: id integer
| 2
| 5
| 3
| 4
| 1
SELECT s FROM t ORDER BY s COLLATE "C";
: s text
| ""
| B
| b
| é
| NULL
SELECT -id AS id FROM t ORDER BY id LIMIT 2;
: id integer
| -5
| -4
SELECT -id AS id FROM t ORDER BY t.id LIMIT 2;
: id integer
| -1
| -2
SELECT -id AS id FROM t ORDER BY id + 0 LIMIT 2;
: id integer
| -1
| -2
SELECT id, id FROM t ORDER BY id DESC LIMIT 1;
: id integer | id integer
| 5 | 5
SELECT * FROM t ORDER BY 3 DESC LIMIT 2;
: id integer | n integer | s text
| 3 | 1 | NULL
| 4 | 2 | é
SELECT id FROM t ORDER BY n IS NULL DESC, 1 + 1, id USING > LIMIT 2;
: id integer
| 2
| 5
SELECT x FROM (VALUES ('NaN'::float8), ('Infinity'), (NULL), (0), ('-Infinity')) v (x) ORDER BY x;
: x double precision
| -Infinity
| 0
| Infinity
| NaN
| NULL
SELECT x FROM (VALUES ('{1,2}'::int[]), ('{}'), ('{1,NULL}'), ('{1}'), ('{0,9}')) v (x) ORDER BY x;
: x integer[]
| {}
| {0,9}
| {1}
| {1,2}
| {1,NULL}

SELECT id FROM t ORDER BY id LIMIT 0;
: id integer
SELECT id FROM t ORDER BY id LIMIT ALL OFFSET 3;
: id integer
| 4
| 5
SELECT id FROM t ORDER BY id DESC OFFSET 4 LIMIT NULL;
: id integer
| 1
SELECT id FROM t ORDER BY id LIMIT 1 OFFSET NULL;
: id integer
| 1
SELECT id FROM t ORDER BY id OFFSET 9;
: id integer
SELECT id FROM t ORDER BY id LIMIT 9223372036854775807 OFFSET 4;
: id integer
| 5
SELECT id FROM t ORDER BY id LIMIT 1.5 OFFSET '1';
: id integer
| 2
| 3
SELECT id FROM t ORDER BY id OFFSET 1 ROW FETCH NEXT 2 ROWS ONLY;
: id integer
| 2
| 3
SELECT id FROM t ORDER BY id FETCH FIRST ROW ONLY;
: id integer
| 1
SELECT n FROM t ORDER BY n DESC NULLS LAST FETCH FIRST 1 ROW WITH TIES;
: n integer
| 2
| 2
SELECT count(*) FROM (SELECT * FROM t LIMIT 4 OFFSET 3) s;
: count bigint
| 2
SELECT id FROM t LIMIT -1;
! 2201W
SELECT id FROM t OFFSET -1;
! 2201X

SELECT DISTINCT n FROM t;
: n integer
| NULL
| -1
| 2
| 1
SELECT DISTINCT n > 0 AS positive, NULL AS nothing FROM t ORDER BY n > 0 DESC LIMIT 2;
: positive boolean | nothing text
| NULL | NULL
| t | NULL
SELECT DISTINCT ON (n) n, id FROM t ORDER BY n, id DESC;
: n integer | id integer
| -1 | 5
| 1 | 3
| 2 | 4
| NULL | 2
SELECT DISTINCT ON (id % 2) id FROM t ORDER BY id % 2 DESC, s;
: id integer
| 5
| 2
SELECT DISTINCT ON (1) lower(s), id FROM t WHERE id < 4 ORDER BY 1, 2 LIMIT 1;
: lower text | id integer
| b | 1
SELECT * FROM (SELECT DISTINCT ON (n) n, id FROM t ORDER BY n, id) s WHERE id = 4;
: n integer | id integer
SELECT DISTINCT n FROM t ORDER BY id;
! 42P10
SELECT DISTINCT ON (n) id FROM t ORDER BY id;
! 42P10
