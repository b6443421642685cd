-- The conditions of a subquery are tested before those of the query around it.
CREATE TABLE t (id integer PRIMARY KEY, s text, x integer);
= CREATE TABLE
INSERT INTO t VALUES (1, '7', 0), (2, 'seven', 2), (3, '3', NULL);
= INSERT 0 3
SELECT * FROM (SELECT s::integer AS n FROM t WHERE s ~ '^[0-9]+$') q WHERE n > 5 OFFSET 0;
: n integer
| 7
WITH q AS (SELECT 10 / x AS n FROM t WHERE x <> 0) SELECT * FROM q WHERE n > 1;
: n integer
| 5
-- A row is not null only if none of its fields is.
SELECT t.id, u IS NULL, u IS NOT NULL FROM t LEFT JOIN t u ON u.id = t.id + 1;
: id integer | ?column? boolean | ?column? boolean
| 1 | f | t
| 2 | f | f
| 3 | t | f
