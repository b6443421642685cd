CREATE TABLE a (n int, s text);
= CREATE TABLE
CREATE TABLE b (n bigint, s varchar(5));
= CREATE TABLE
INSERT INTO a VALUES (1, 'x'), (1, 'x'), (1, 'x'), (2, 'y'), (NULL, NULL), (NULL, NULL);
= INSERT 0 6
INSERT INTO b VALUES (1, 'x'), (1, 'x'), (3, 'z'), (NULL, NULL);
= INSERT 0 4
SELECT * FROM a UNION SELECT * FROM b;
: n bigint | s text
| NULL | NULL
| 2 | y
| 1 | x
| 3 | z
SELECT count(*) FROM (TABLE a UNION ALL TABLE b) u;
: count bigint
| 10
SELECT * FROM b INTERSECT SELECT * FROM a;
: n bigint | s character varying
| NULL | NULL
| 1 | x
SELECT n FROM a INTERSECT ALL SELECT n FROM b;
: n bigint
| NULL
| 1
| 1
SELECT n FROM a EXCEPT SELECT n FROM b;
: n bigint
| 2
SELECT n FROM a EXCEPT ALL SELECT n FROM b;
: n bigint
| NULL
| 2
| 1
SELECT n FROM a EXCEPT DISTINCT SELECT n FROM b WHERE false;
: n bigint
| NULL
| 2
| 1
SELECT n FROM a WHERE false INTERSECT SELECT n FROM b;
: n bigint
SELECT n AS v FROM a UNION SELECT n FROM b ORDER BY v DESC LIMIT 2 OFFSET 1;
: v bigint
| 3
| 2
(SELECT n FROM a ORDER BY n DESC NULLS LAST LIMIT 1) UNION ALL (SELECT n FROM b ORDER BY n LIMIT 1) ORDER BY 1;
: n bigint
| 1
| 2
SELECT n FROM a EXCEPT (SELECT n FROM b EXCEPT SELECT 1);
: n bigint
| 2
| 1
SELECT * FROM (SELECT n, 'a' AS side FROM a UNION SELECT n, 'b' FROM b) u WHERE n > 1 OR side = 'b' AND n IS NULL;
: n bigint | side text
| NULL | b
| 3 | b
| 2 | a
SELECT 1 UNION SELECT 2.5 UNION SELECT '3';
: ?column? numeric
| 1
| 2.5
| 3
SELECT count(*) FROM (SELECT 1.0 UNION SELECT 1.00 UNION SELECT 1) u;
: count bigint
| 1
SELECT NULL UNION SELECT 1;
: ?column? integer
| 1
| NULL
SELECT 'a' UNION SELECT NULL;
: ?column? text
| a
| NULL
SELECT date '2020-01-01' UNION SELECT timestamp '2020-01-01 00:00';
: date timestamp without time zone
| 2020-01-01 00:00:00
VALUES (2), (1) UNION VALUES (1) ORDER BY column1;
: column1 integer
| 1
| 2
SELECT ARRAY[1, NULL], '{"a": 1}'::jsonb UNION SELECT '{1,NULL}', '{"a":1}';
: array integer[] | jsonb jsonb
| {1,NULL} | {"a": 1}
-- Types are resolved pair by pair, and two nulls become text.
SELECT NULL UNION SELECT NULL UNION SELECT 1;
! 42804
SELECT n FROM a UNION SELECT s FROM b;
! 42804
SELECT n, s FROM a UNION SELECT n FROM b;
! 42601
SELECT n FROM a UNION SELECT n FROM b ORDER BY s;
! 42703
SELECT n FROM a UNION SELECT n FROM b ORDER BY a.n;
! 42P01
SELECT n FROM a ORDER BY n UNION SELECT n FROM b;
! 42601
