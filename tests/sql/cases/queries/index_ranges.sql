-- Conditions and orders that a secondary index can serve. Nulls sort last, and lie outside of every range.
CREATE TABLE t (id int PRIMARY KEY, up int, down int, price numeric(5, 2), x float8, code char(3));
= CREATE TABLE
CREATE INDEX ON t (up);
= CREATE INDEX
CREATE INDEX ON t (down DESC);
= CREATE INDEX
CREATE INDEX ON t (up, down DESC);
= CREATE INDEX
CREATE INDEX ON t (price);
= CREATE INDEX
CREATE INDEX ON t (x);
= CREATE INDEX
CREATE INDEX ON t (code);
= CREATE INDEX
INSERT INTO t VALUES (1, 1, 5, 1.25, 0, 'a'), (2, 1, NULL, 1.26, '-0', 'ab'), (3, 1, 7, -999.99, 'NaN', 'a'),
  (4, NULL, 6, NULL, '-Infinity', NULL), (5, 2, 4, 999.99, NULL, ''), (6, NULL, NULL, 0, 0.1, 'abc');
= INSERT 0 6
SELECT id FROM t WHERE up < 2;
: id integer
| 1
| 2
| 3
SELECT id FROM t WHERE up > 1;
: id integer
| 5
SELECT id FROM t WHERE up <> 1;
: id integer
| 5
SELECT id FROM t WHERE up IS NULL;
: id integer
| 4
| 6
SELECT id FROM t WHERE up = NULL;
: id integer
SELECT id FROM t WHERE up IN (2, NULL);
: id integer
| 5
SELECT id FROM t WHERE up = 2 OR up IS NULL;
: id integer
| 4
| 5
| 6
SELECT id FROM t WHERE up IS NOT NULL AND down IS NULL;
: id integer
| 2
SELECT id FROM t WHERE up IS NULL AND down < 9;
: id integer
| 4
SELECT id FROM t WHERE up < 3000000000;
: id integer
| 1
| 2
| 3
| 5
SELECT id FROM t WHERE down > 5;
: id integer
| 3
| 4
SELECT id FROM t WHERE down <= 5;
: id integer
| 1
| 5
SELECT id FROM t WHERE down > 4 AND down < 7 ORDER BY down;
: id integer
| 1
| 4
SELECT id FROM t WHERE up = 1 AND down >= 5 ORDER BY down DESC;
: id integer
| 3
| 1
SELECT id FROM t WHERE up = 2 OR down = 4 OR down = 6;
: id integer
| 4
| 5
SELECT id FROM t WHERE (up, down) > (1, 5);
: id integer
| 3
| 5
SELECT up FROM t ORDER BY up LIMIT 1;
: up integer
| 1
SELECT up FROM t ORDER BY up DESC LIMIT 3;
: up integer
| NULL
| NULL
| 2
SELECT up FROM t ORDER BY up NULLS FIRST LIMIT 3;
: up integer
| NULL
| NULL
| 1
SELECT down FROM t ORDER BY down DESC LIMIT 3;
: down integer
| NULL
| NULL
| 7
SELECT down FROM t ORDER BY down DESC NULLS LAST LIMIT 1;
: down integer
| 7
SELECT down FROM t ORDER BY down LIMIT 2 OFFSET 3;
: down integer
| 7
| NULL
SELECT id FROM t ORDER BY up, down DESC;
: id integer
| 2
| 3
| 1
| 5
| 6
| 4
SELECT id FROM t WHERE up = 1 ORDER BY down LIMIT 2;
: id integer
| 1
| 3
SELECT id FROM t ORDER BY up, id DESC LIMIT 2;
: id integer
| 3
| 2
SELECT min(up), max(up), min(down), max(down) FROM t;
: min integer | max integer | min integer | max integer
| 1 | 2 | 4 | 7
-- A constant is not rounded to the column's scale.
SELECT id FROM t WHERE price = 1.255;
: id integer
SELECT id FROM t WHERE price = 1.2500;
: id integer
| 1
SELECT id FROM t WHERE price > 1.255;
: id integer
| 2
| 5
SELECT id FROM t WHERE price BETWEEN -100000 AND 1.255;
: id integer
| 1
| 3
| 6
SELECT id FROM t WHERE price >= 1000;
: id integer
-- The two zeros are equal, and NaN is the largest value.
SELECT id, x FROM t WHERE x = 0;
: id integer | x double precision
| 1 | 0
| 2 | -0
SELECT id FROM t WHERE x > 0;
: id integer
| 3
| 6
SELECT id FROM t WHERE x < 0;
: id integer
| 4
SELECT id FROM t WHERE x = 'NaN';
: id integer
| 3
SELECT min(x), max(x) FROM t;
: min double precision | max double precision
| -Infinity | NaN
-- Padding does not count in comparisons, but LIKE sees it.
SELECT id, code FROM t WHERE code = 'a     ';
: id integer | code character
| 1 | "a  "
| 3 | "a  "
SELECT id FROM t WHERE code > 'a';
: id integer
| 2
| 6
SELECT id FROM t WHERE code LIKE 'a' OR code LIKE 'ab_';
: id integer
| 2
| 6
-- A transaction reads its own changes through an index.
BEGIN;
= BEGIN
UPDATE t SET up = up + 1 WHERE up >= 1;
= UPDATE 4
DELETE FROM t WHERE down = 7;
= DELETE 1
INSERT INTO t (id, up) VALUES (7, 2);
= INSERT 0 1
SELECT id FROM t WHERE up = 2;
: id integer
| 1
| 2
| 7
SELECT count(*), sum(up) FROM t;
: count bigint | sum bigint
| 6 | 9
ROLLBACK;
= ROLLBACK
SELECT id FROM t WHERE up = 2;
: id integer
| 5
