-- An ENUM or a SET sorts by position, and as text once it is cast, whichever of the two the query selects.
CREATE TABLE m (id int PRIMARY KEY, e enum('z', 'a', 'm'), s set('y', 'b'));
= 0
INSERT INTO m VALUES (1, 'z', 'y'), (2, 'a', 'b'), (3, 'm', 'y,b'), (4, 'a', 'b');
= 4
SELECT e FROM m ORDER BY CAST(e AS CHAR);
: e text
| a
| a
| m
| z
SELECT e FROM m ORDER BY CONVERT(e USING utf8mb4) DESC;
: e text
| z
| m
| a
| a
SELECT s FROM m ORDER BY CONVERT(s, CHAR);
: s text
| b
| b
| y
| y,b
SELECT DISTINCT e FROM m ORDER BY CAST(e AS CHAR);
: e text
| a
| m
| z
SELECT DISTINCT e FROM m ORDER BY e;
: e text
| z
| a
| m
SELECT e, count(*) AS n FROM m GROUP BY e ORDER BY CAST(e AS CHAR);
: e text | n integer
| a | 2
| m | 1
| z | 1
SELECT CAST(e AS CHAR) AS label FROM m ORDER BY e;
: label text
| z
| a
| a
| m
SELECT e FROM m ORDER BY e COLLATE utf8mb4_bin;
: e text
| a
| a
| m
| z
