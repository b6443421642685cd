-- The types of literals, and of expressions that mix types.
SELECT 2147483647, 2147483648, -2147483648, -2147483649;
: ?column? integer | ?column? bigint | ?column? integer | ?column? bigint
| 2147483647 | 2147483648 | -2147483648 | -2147483649
SELECT 9223372036854775807, 9223372036854775808, -9223372036854775808;
: ?column? bigint | ?column? numeric | ?column? bigint
| 9223372036854775807 | 9223372036854775808 | -9223372036854775808
SELECT 1.0, 1., .50, 1e3, 1.5e-3, 007;
: ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? integer
| 1.0 | 1 | 0.50 | 1000 | 0.0015 | 7
SELECT 'it''s' AS a, E'a\tb\\' AS b, 'a\tb' AS c, $$it's$$ AS d, $q$a$$b$q$ AS e, U&'\00e9' AS f;
: a text | b text | c text | d text | e text | f text
| it's | "a\tb\\" | a\tb | it's | a$$b | é
SELECT 'one'
  'two' AS joined;
: joined text
| onetwo
SELECT /* outer /* nested */ comment */ 1 -- to the end of the line
  + 1 AS n;
: n integer
| 2
SELECT '1' + 1 AS a, 1.5 + '1' AS b, '2' * 2::float8 AS c, 'a' || 1 AS d, 1 || 'a' AS e, 'a' || 'b' AS f;
: a integer | b numeric | c double precision | d text | e text | f text
| 2 | 2.5 | 4 | a1 | 1a | ab
SELECT '10' < '9' AS texts, '10' < 9 AS numbers, 'yes' AND 'on' AS booleans, ' 1 ' = 1 AS padded;
: texts boolean | numbers boolean | booleans boolean | padded boolean
| t | f | t | t
SELECT 1::int2 + 1::int2 AS a, 1::int2 + 1 AS b, 1 + 1::int8 AS c, 1::int8 + 1.0 AS d;
: a smallint | b integer | c bigint | d numeric
| 2 | 2 | 2 | 2.0
SELECT 1::float4 + 1::float4 AS a, 1::float4 + 1 AS b, 1::float4 + 1.0 AS c, 1.0 + 1::float8 AS d;
: a real | b double precision | c double precision | d double precision
| 2 | 2 | 2 | 2
SELECT 7 / 2 AS a, -7 / 2 AS b, -7 % 2 AS c, 7 / 2.0 AS d, 7 / 2::float8 AS e, 1.10 * 2.0 AS f, 1 / 3.0 AS g;
: a integer | b integer | c integer | d numeric | e double precision | f numeric | g numeric
| 3 | -3 | -1 | 3.5000000000000000 | 3.5 | 2.200 | 0.33333333333333333333
SELECT 2.5::int AS a, 3.5::int AS b, 2.5::float8::int AS c, 3.5::float8::int AS d, (-2.5)::int AS e;
: a integer | b integer | c integer | d integer | e integer
| 3 | 4 | 2 | 4 | -3
SELECT 0.1::float4 = 0.1 AS a, 0.1::float8 = 0.1 AS b, 0.5::float4 = 0.5 AS c, 1 = 1.0 AS d;
: a boolean | b boolean | c boolean | d boolean
| f | t | t | t
SELECT NULL + 1 AS a, NULL || 'a' AS b, NULL = NULL AS c, NULL::int2 AS d;
: a integer | b text | c boolean | d smallint
| NULL | NULL | NULL | NULL
SELECT coalesce(NULL, 1, 2.5) AS a, coalesce(NULL, NULL) AS b, coalesce('1', 2) AS c, coalesce(1::int2, 1::int8) AS d;
: a numeric | b text | c integer | d bigint
| 1 | NULL | 1 | 1
SELECT coalesce('a'::varchar, 'b'::text) AS a, coalesce('a'::text, 'b'::varchar) AS b, coalesce('a'::varchar, 'b') AS c;
: a character varying | b text | c character varying
| a | a | a
SELECT CASE WHEN true THEN 1 ELSE 2.5 END AS a, CASE WHEN true THEN 1 ELSE 2::float4 END AS b;
: a numeric | b real
| 1 | 1
SELECT CASE WHEN true THEN date '2020-01-01' ELSE timestamp '2020-01-01' END AS a, CASE WHEN true THEN NULL END AS b;
: a timestamp without time zone | b text
| 2020-01-01 00:00:00 | NULL
SELECT greatest(1, 2.5, NULL) AS a, least('b', 'a') AS b, nullif(1, 1.0) AS c, nullif(1::int2, 2) AS d;
: a numeric | b text | c numeric | d smallint
| 2.5 | a | NULL | 1
SELECT ARRAY[1, 2.5] AS a, ARRAY['a', NULL] AS b, ARRAY[1, '2'] AS c, ARRAY[]::int[] AS d, ARRAY[1, 3000000000] AS e;
: a numeric[] | b text[] | c integer[] | d integer[] | e bigint[]
| {1,2.5} | {a,NULL} | {1,2} | {} | {1,3000000000}
VALUES (1, 'a', NULL), (2.5, NULL, NULL), ('3', 'c', NULL);
: column1 numeric | column2 text | column3 text
| 1 | a | NULL
| 2.5 | NULL | NULL
| 3 | c | NULL
SELECT 1 IN (1.0, 2) AS a, 1 IN ('1', '2') AS b, '1' IN (1, 2) AS c, 1 = ANY ('{1,2}') AS d;
: a boolean | b boolean | c boolean | d boolean
| t | t | t | t
SELECT date '2020-02-28' + 2 AS a, date '2020-03-01' - '2020-02-01' AS b, date '2020-01-31' + interval '1 month' AS c;
: a date | b integer | c timestamp without time zone
| 2020-03-01 | 29 | 2020-02-29 00:00:00
SELECT timestamp '2020-01-02' - '2020-01-01 12:00' AS a, date '2020-01-01' = timestamp '2020-01-01' AS b;
: a interval | b boolean
| 12:00:00 | t
SELECT 'abcdef'::varchar(3) AS a, 'ab'::char(4) AS b, 'ab'::char(4) || 'c' AS c, 'abc'::char AS d;
: a character varying | b character | c text | d character
| abc | "ab  " | abc | a
SELECT 'a '::char(3) = 'a' AS a, 'a '::varchar = 'a' AS b, 'a'::char(3) = 'a '::text AS c;
: a boolean | b boolean | c boolean
| t | f | f
SELECT 1.005::numeric(4, 2) AS a, 1::numeric(4, 2) AS b, 1.5::numeric(3) AS c, true::int AS d, 2::bool AS e;
: a numeric | b numeric | c numeric | d integer | e boolean
| 1.01 | 1.00 | 2 | 1 | t
SELECT 1e15::float8 AS a, 1e14::float8 AS b, 1e-5::float8 AS c, '-0'::float8 AS d, 1e6::float4 AS e;
: a double precision | b double precision | c double precision | d double precision | e real
| 1e+15 | 100000000000000 | 1e-05 | -0 | 1e+06

-- Parameters take their types from the context.
@ [41, "b", null]
SELECT $1 + 1 AS a, 'a' || $2 AS b, $3::date AS c;
: a integer | b text | c date
| 42 | ab | NULL
@ ["2020-02-29", "{1,2}", true]
SELECT $1::date + 1 AS a, 2 = ANY ($2::int[]) AS b, NOT $3 AS c;
: a date | b boolean | c boolean
| 2020-03-01 | t | f
@ ["'; DROP TABLE t; --"]
SELECT $1::text AS a, '$1' AS b;
: a text | b text
| '; DROP TABLE t; -- | $1
@ [2, 1]
SELECT n FROM generate_series(1, 9) n ORDER BY n LIMIT $1 OFFSET $2;
: n integer
| 2
| 3
@ ["x"]
SELECT $1 + 1;
! 22P02
