CREATE TABLE l (id int PRIMARY KEY, k int, x text);
= CREATE TABLE
CREATE TABLE r (id int PRIMARY KEY, k bigint, y text);
= CREATE TABLE
CREATE TABLE m (k int, z text);
= CREATE TABLE
CREATE TABLE nothing (k int, w text);
= CREATE TABLE
INSERT INTO l VALUES (1, 10, 'a'), (2, 20, 'b'), (3, NULL, 'c');
= INSERT 0 3
INSERT INTO r VALUES (1, 10, 'p'), (2, 10, NULL), (4, 30, 'q'), (5, NULL, 'r');
= INSERT 0 4
INSERT INTO m VALUES (10, 'u'), (30, 'v'), (40, 'w');
= INSERT 0 3

SELECT l.id, r.id FROM l JOIN r ON l.k = r.k;
: id integer | id integer
| 1 | 1
| 1 | 2
SELECT l.id, r.id FROM l, r WHERE l.k < r.k;
: id integer | id integer
| 1 | 4
| 2 | 4
SELECT l.id, r.id FROM l JOIN r ON l.k IS NOT DISTINCT FROM r.k;
: id integer | id integer
| 1 | 1
| 1 | 2
| 3 | 5
SELECT l.id, r.id FROM l JOIN r ON l.k = r.k OR l.id = r.id;
: id integer | id integer
| 1 | 1
| 1 | 2
| 2 | 2
SELECT l.id, r.id FROM l JOIN r ON l.k + 10 = r.k AND l.id < r.id;
: id integer | id integer
| 2 | 4
SELECT l.id, r.id FROM l JOIN r ON (l.id, l.k) = (r.id, r.k);
: id integer | id integer
| 1 | 1
SELECT a.id, b.id FROM l a JOIN l b ON b.id = a.id + 1;
: id integer | id integer
| 1 | 2
| 2 | 3
SELECT count(*) FROM l CROSS JOIN r, m;
: count bigint
| 36
SELECT count(*) FROM l, nothing;
: count bigint
| 0
SELECT x, y, z FROM m, r, l WHERE l.k = r.k AND r.k = m.k AND m.k = 10;
: x text | y text | z text
| a | p | u
| a | NULL | u
-- Equal values of different types match.
SELECT l.id, n FROM l JOIN (VALUES (10.00), (20.5)) v (n) ON l.k = n;
: id integer | n numeric
| 1 | 10.00
SELECT l.id, n FROM (VALUES (1::float8), (2.5)) v (n) JOIN l ON l.id = n;
: id integer | n double precision
| 1 | 1
SELECT l.id, n FROM (VALUES (1), (4294967298)) v (n) LEFT JOIN l ON l.id = n;
: id integer | n bigint
| 1 | 1
| NULL | 4294967298

-- USING and NATURAL put the merged columns first.
SELECT * FROM l JOIN r USING (k);
: k bigint | id integer | x text | id integer | y text
| 10 | 1 | a | 1 | p
| 10 | 1 | a | 2 | NULL
SELECT * FROM l JOIN r USING (k, id);
: k bigint | id integer | x text | y text
| 10 | 1 | a | p
SELECT * FROM l NATURAL LEFT JOIN r;
: id integer | k bigint | x text | y text
| 1 | 10 | a | p
| 2 | 20 | b | NULL
| 3 | NULL | c | NULL
SELECT k, l.k, m.k FROM l RIGHT JOIN m USING (k);
: k integer | k integer | k integer
| 10 | 10 | 10
| 30 | NULL | 30
| 40 | NULL | 40
SELECT k, l.k, m.k FROM l FULL JOIN m USING (k);
: k integer | k integer | k integer
| 10 | 10 | 10
| 20 | 20 | NULL
| NULL | NULL | NULL
| 30 | NULL | 30
| 40 | NULL | 40
SELECT k, x, y, z FROM l FULL JOIN r USING (k) FULL JOIN m USING (k) WHERE k > 10;
: k bigint | x text | y text | z text
| 20 | b | NULL | NULL
| 30 | NULL | q | v
| 40 | NULL | NULL | w
SELECT m.*, j.k FROM l JOIN m USING (k) AS j;
: k integer | z text | k integer
| 10 | u | 10
SELECT j.* FROM (l JOIN m USING (k)) j;
: k integer | id integer | x text | z text
| 10 | 1 | a | u
SELECT count(*) FROM l NATURAL JOIN (SELECT 1 AS other) s;
: count bigint
| 3

-- A condition in ON decides what matches; a condition in WHERE removes rows.
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k;
: id integer | id integer
| 1 | 1
| 1 | 2
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k AND r.y = 'p';
: id integer | id integer
| 1 | 1
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k WHERE r.y = 'p';
: id integer | id integer
| 1 | 1
SELECT l.id, r.id FROM l LEFT JOIN r ON l.id = r.id AND l.x = 'b';
: id integer | id integer
| 1 | NULL
| 2 | 2
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k WHERE r.id IS NULL;
: id integer | id integer
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k WHERE r.y IS NULL;
: id integer | id integer
| 1 | 2
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k WHERE coalesce(r.y, 'z') = 'z';
: id integer | id integer
| 1 | 2
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k WHERE r.y = 'p' OR l.id = 3;
: id integer | id integer
| 1 | 1
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.k = r.k WHERE r.y IS DISTINCT FROM 'p';
: id integer | id integer
| 1 | 2
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.id = r.id WHERE r.k <> ALL ('{}'::int[]);
: id integer | id integer
| 1 | 1
| 2 | 2
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON l.id = r.id WHERE NOT (r.k = 10 AND l.id = 1);
: id integer | id integer
| 2 | 2
| 3 | NULL
SELECT l.id, r.id FROM l LEFT JOIN r ON false;
: id integer | id integer
| 1 | NULL
| 2 | NULL
| 3 | NULL
SELECT l.id, r.id FROM l RIGHT JOIN r ON l.k = r.k AND r.id = 2;
: id integer | id integer
| NULL | 1
| 1 | 2
| NULL | 4
| NULL | 5
SELECT l.id, r.id FROM l FULL JOIN r ON l.k = r.k;
: id integer | id integer
| 1 | 1
| 1 | 2
| 2 | NULL
| 3 | NULL
| NULL | 4
| NULL | 5
SELECT l.id, r.id FROM l FULL JOIN r ON l.id = r.id AND l.x = 'a' AND r.y = 'p';
: id integer | id integer
| 1 | 1
| 2 | NULL
| 3 | NULL
| NULL | 2
| NULL | 5
| NULL | 4
SELECT l.id, r.id FROM l FULL JOIN r ON l.id = r.id WHERE l.id > 1;
: id integer | id integer
| 2 | 2
| 3 | NULL
SELECT id, w FROM nothing FULL JOIN l ON true;
: id integer | w text
| 1 | NULL
| 2 | NULL
| 3 | NULL
SELECT count(*), count(r.id) FROM l LEFT JOIN r ON l.k = r.k;
: count bigint | count bigint
| 4 | 2
-- An unused right side still multiplies rows.
SELECT l.id FROM l LEFT JOIN r ON l.k = r.k;
: id integer
| 1
| 1
| 2
| 3
-- Expressions of the nullable side are null where it has no match.
SELECT l.id, one, y FROM l LEFT JOIN (SELECT id, 1 AS one, coalesce(y, '-') AS y FROM r) s USING (id);
: id integer | one integer | y text
| 1 | 1 | p
| 2 | 1 | -
| 3 | NULL | NULL
SELECT l.id FROM l LEFT JOIN (SELECT id, 1 AS one FROM r) s USING (id) WHERE one IS NULL;
: id integer
| 3
SELECT l.id, n FROM l LEFT JOIN (SELECT k, count(*) AS n FROM r GROUP BY k) s USING (k);
: id integer | n bigint
| 1 | 2
| 2 | NULL
| 3 | NULL

-- The grouping of outer joins matters.
SELECT l.id, r.id, z FROM l LEFT JOIN r ON l.id = r.id JOIN m ON m.k = r.k;
: id integer | id integer | z text
| 1 | 1 | u
| 2 | 2 | u
SELECT l.id, r.id, z FROM l LEFT JOIN (r JOIN m ON m.k = r.k) ON l.id = r.id;
: id integer | id integer | z text
| 1 | 1 | u
| 2 | 2 | u
| 3 | NULL | NULL
SELECT l.id, r.id, z FROM l LEFT JOIN r JOIN m ON m.k = r.k ON l.id = r.id;
: id integer | id integer | z text
| 1 | 1 | u
| 2 | 2 | u
| 3 | NULL | NULL
SELECT l.id, r.id, z FROM l LEFT JOIN r ON l.id = r.id LEFT JOIN m ON m.k = coalesce(r.k, 40);
: id integer | id integer | z text
| 1 | 1 | u
| 2 | 2 | u
| 3 | NULL | w
SELECT count(*) FROM l, r RIGHT JOIN m ON r.k = m.k;
: count bigint
| 12
SELECT count(*) FROM l CROSS JOIN r RIGHT JOIN m ON r.k = m.k;
: count bigint
| 10

SELECT l.id, s.id FROM l, LATERAL (SELECT id FROM r WHERE r.k >= l.k ORDER BY id DESC LIMIT 1) s;
: id integer | id integer
| 1 | 4
| 2 | 4
SELECT l.id, s.id FROM l LEFT JOIN LATERAL (SELECT id FROM r WHERE r.k = l.k) s ON true;
: id integer | id integer
| 1 | 1
| 1 | 2
| 2 | NULL
| 3 | NULL
SELECT l.id, n FROM l LEFT JOIN LATERAL (SELECT count(*) AS n FROM r WHERE r.k = l.k) s ON n = 0;
: id integer | n bigint
| 1 | NULL
| 2 | 0
| 3 | 0
SELECT id, a, b FROM l CROSS JOIN LATERAL (SELECT k + 1 AS a) s, LATERAL (SELECT a * 2 AS b) u;
: id integer | a integer | b integer
| 1 | 11 | 22
| 2 | 21 | 42
| 3 | NULL | NULL
SELECT id, n FROM l, LATERAL (VALUES (id), (k)) v (n) WHERE id > 1;
: id integer | n integer
| 2 | 2
| 2 | 20
| 3 | 3
| 3 | NULL
SELECT id, n FROM l, LATERAL (SELECT l.k UNION SELECT k FROM r WHERE r.id = l.id) s (n);
: id integer | n bigint
| 1 | 10
| 2 | 10
| 2 | 20
| 3 | NULL
-- A lateral subquery that reads the outer row only in its select list.
SELECT l, s.* FROM generate_series(1, 3) l LEFT JOIN LATERAL (SELECT r, l + r AS total FROM generate_series(2, 3) r) s ON s.r = l AND total < 6 ORDER BY l;
: l integer | r integer | total integer
| 1 | NULL | NULL
| 2 | 2 | 4
| 3 | NULL | NULL
SELECT l, s.* FROM generate_series(1, 3) l LEFT JOIN LATERAL (SELECT r, l AS own, coalesce(r, l) AS any_one FROM generate_series(2, 3) r) s ON s.r = l ORDER BY l;
: l integer | r integer | own integer | any_one integer
| 1 | NULL | NULL | NULL
| 2 | 2 | 2 | 2
| 3 | 3 | 3 | 3
