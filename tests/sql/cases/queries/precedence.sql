-- Operator precedence and associativity. Most expressions have another value, or none, if grouped otherwise.
SELECT -2 ^ 2 AS a, 2 ^ 3 ^ 2 AS b, 2 * 3 ^ 2 AS c, 2 ^ -1 AS d;
: a double precision | b double precision | c double precision | d double precision
| 4 | 64 | 18 | 0.5
SELECT 2 + 3 * 4 AS a, 10 - 3 - 2 AS b, 100 / 10 / 5 AS c, 7 % 4 * 2 AS d, 2 * 7 % 4 AS e;
: a integer | b integer | c integer | d integer | e integer
| 14 | 5 | 2 | 6 | 2
SELECT - - 1 AS a, 1 - -1 AS b, 2*-3 AS c, 1<-1 AS d, 1+-+1 AS e;
: a integer | b integer | c integer | d boolean | e integer
| 1 | 2 | -6 | f | 0
SELECT -1::text;
! 42883
SELECT -2147483648::int;
! 22003
SELECT 1 + 2 || 'a' AS a, 'a' || 1 + 2 AS b, 'a' || 2 * 3 || 'b' AS c;
: a text | b text | c text
| 3a | a3 | a6b
SELECT 1 | 2 & 4 AS a, 1 << 2 + 1 AS b, 6 & 3 << 1 AS c, 5 # 1 | 4 AS d;
: a integer | b integer | c integer | d integer
| 0 | 8 | 4 | 4
SELECT ~ 1 + 1 AS a, @ -3 + 1 AS b, |/ 9 + 16 AS c, ~ 1 & 3 AS d;
: a integer | b integer | c double precision | d integer
| -3 | 2 | 5 | 2
SELECT 'ab' ~ 'a' || 'b' AS a, 'a' || 'b' ~ 'ab' AS b;
: a text | b boolean
| trueb | t
SELECT 'ab' LIKE 'a' || '%' AS a, 'a' || 'b' LIKE 'ab' AS b, 'a' LIKE 'b' = false AS c;
: a boolean | b boolean | c boolean
| t | t | t
SELECT 'a%' LIKE 'a!' || '%' ESCAPE '!' AS a, NOT 'a' NOT ILIKE 'A' AS b;
: a boolean | b boolean
| t | t
SELECT NOT 1 = 2 IS NULL AS a, NOT NULL IS NULL AS b, 1 = NULL IS NULL AS c, 1 + NULL IS NULL AS d;
: a boolean | b boolean | c boolean | d boolean
| t | f | t | t
SELECT NULL IS NULL IS NULL AS a, 1 IS NULL = false AS b, 1 < 2 IS TRUE AS c, 1 ISNULL AS d, 1 NOTNULL AS e;
: a boolean | b boolean | c boolean | d boolean | e boolean
| f | t | t | f | t
SELECT true OR true AND false AS a, NOT false AND false AS b, NOT true OR true AS c, NOT NOT true AS d;
: a boolean | b boolean | c boolean | d boolean
| t | f | t | t
SELECT true = NOT false AS a, false = NOT true AND false AS b;
: a boolean | b boolean
| t | f
SELECT 2 BETWEEN 1 AND 3 AND false AS a, 2 BETWEEN 1 + 1 AND 1 + 1 AS b, 2 BETWEEN 1 AND 3 = true AS c;
: a boolean | b boolean | c boolean
| f | t | t
SELECT NOT 2 BETWEEN 3 AND 4 AS a, true = 2 BETWEEN 1 AND 3 AS b;
: a boolean | b boolean
| t | t
SELECT 1 + 1 IN (2) AS a, NOT 1 IN (2) AS b, true = 1 IN (1) AS c, 'a' || 'b' IN ('ab') AS d;
: a boolean | b boolean | c boolean | d boolean
| t | t | t | t
SELECT 1 IS DISTINCT FROM 2 AND false AS a, 1 IS DISTINCT FROM 0 + 1 AS b, true IS DISTINCT FROM 1 = 1 AS c;
: a boolean | b boolean | c boolean
| f | f | f
SELECT 1 + 1 = ANY (ARRAY[2]) AS a, NOT 1 = ALL (ARRAY[1, 2]) AS b;
: a boolean | b boolean
| t | t
SELECT '{"a": {"b": "c"}}'::jsonb -> 'a' ->> 'b' || 'd' AS a, '[5, 6]'::jsonb -> 0 + 1 AS b;
: a text | b jsonb
| cd | 6
SELECT '{"a": 1}'::jsonb ->> 'a' = '1' AS a, '{"a": [1]}'::jsonb -> 'a' @> '1' AS b, '{}'::jsonb -> 'a' IS NULL AS c;
: a boolean | b boolean | c boolean
| t | t | t
SELECT 'x' || '{"a": "b"}'::jsonb ->> 'a';
! 22P02
SELECT timestamp '2020-01-01' AT TIME ZONE 'UTC' + interval '1 hour' AS a, -(ARRAY[1, 2])[2] AS b;
: a timestamp with time zone | b integer
| 2020-01-01 01:00:00+00 | -2
SELECT 1 OPERATOR(pg_catalog.+) 2 * 3 AS a, 1 != 2 AS b;
: a integer | b boolean
| 7 | t
-- Comparisons do not associate.
SELECT 1 < 2 = true;
! 42601
SELECT 1 = 1 = true;
! 42601
-- INTERSECT binds tighter than UNION and EXCEPT, which associate to the left.
SELECT 1 UNION SELECT 2 INTERSECT SELECT 3;
: ?column? integer
| 1
SELECT 1 EXCEPT SELECT 1 UNION SELECT 1;
: ?column? integer
| 1
SELECT 1 UNION ALL SELECT 1 UNION SELECT 2 UNION ALL SELECT 2;
: ?column? integer
| 1
| 2
| 2
