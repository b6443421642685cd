-- JSON_EXISTS
SELECT JSON_EXISTS(jsonb '{"a":1}', '$.a'), JSON_EXISTS('{"a":1}', '$.b'), JSON_EXISTS(NULL, '$'), JSON_EXISTS('1', NULL), JSON_EXISTS(json '[1]', 'strict $.a'), JSON_EXISTS('1'::text, '$'::text), JSON_EXISTS('\x31'::bytea FORMAT JSON, '$');
: json_exists boolean | json_exists boolean | json_exists boolean | json_exists boolean | json_exists boolean | json_exists boolean | json_exists boolean
| t | f | NULL | NULL | f | t | t
SELECT JSON_EXISTS('1', 'strict $.a' TRUE ON ERROR), JSON_EXISTS('1', 'strict $.a' FALSE ON ERROR), JSON_EXISTS('1', 'strict $.a' UNKNOWN ON ERROR);
: json_exists boolean | json_exists boolean | json_exists boolean
| t | f | NULL
SELECT JSON_EXISTS('1', 'strict $.a' ERROR ON ERROR);
! 2203A
SELECT JSON_EXISTS('1', '$' NULL ON ERROR);
! 42601
SELECT JSON_EXISTS('1', '$' TRUE ON EMPTY);
! 42601
SELECT JSON_EXISTS('1', '$' RETURNING bool);
! 42601
SELECT JSON_EXISTS('{', '$');
! 22P02
SELECT JSON_EXISTS(v, '$') FROM (VALUES ('{')) t (v);
! 22P02
SELECT JSON_EXISTS(1, '$');
! 42846
SELECT JSON_EXISTS('\x31'::bytea, '$');
! 42846
SELECT JSON_EXISTS('1', 1);
! 42804
SELECT JSON_EXISTS('1', '$ +');
! 42601
SELECT JSON_EXISTS('1', '$x');
! 42704
SELECT JSON_EXISTS('[1,5]', '$[*] ? (@ > $x && @ < $"Y")' PASSING 2 AS X, 9 AS "Y"), JSON_EXISTS('1', '$ ? (@ == $select)' PASSING 1 AS select);
: json_exists boolean | json_exists boolean
| t | t
-- PASSING
SELECT JSON_QUERY('1', '$x' PASSING 'a' AS x), JSON_QUERY('1', '$x' PASSING NULL AS x), JSON_QUERY('1', '$x' PASSING 1.5::float4 AS x), JSON_QUERY('1', '$x' PASSING true AS x), JSON_QUERY('1', '$x.a' PASSING json '{"a":1}' AS x), JSON_QUERY('1', '$x.a' PASSING '{"a":1}' FORMAT JSON AS x), JSON_QUERY('1', '$x' PASSING 1 AS x, 2 AS x), JSON_QUERY('1', '$x' PASSING 'a'::varchar AS x);
: json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb
| "\"a\"" | null | 1.5 | true | 1 | 1 | 1 | "\"a\""
SELECT JSON_QUERY('1', '$x.type()' PASSING date '2020-01-02' AS x), JSON_QUERY('1', '$x' PASSING time '01:02' AS x), JSON_QUERY('1', '$x' PASSING timetz '01:02+03' AS x), JSON_QUERY('1', '$x' PASSING timestamp '2020-01-02 03:04' AS x), JSON_QUERY('1', '$x' PASSING timestamptz '2020-01-02 03:04+05' AS x), JSON_QUERY('1', '$x' PASSING timestamp 'infinity' AS x);
: json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb
| "\"date\"" | "\"01:02:00\"" | "\"01:02:00+03:00\"" | "\"2020-01-02T03:04:00\"" | "\"2020-01-01T22:04:00+00:00\"" | "\"infinity\""
SELECT JSON_QUERY('1', '$x' PASSING ARRAY[1, 2] AS x);
: json_query jsonb
| [1, 2]
SELECT JSON_QUERY('1', '$x' PASSING ROW(1, 2) AS x);
: json_query jsonb
| {"f1": 1, "f2": 2}
SELECT JSON_QUERY('1', '$x' PASSING interval '1 day' AS x);
: json_query jsonb
| "\"1 day\""
SELECT JSON_QUERY('1', '$x' PASSING '\x31'::bytea AS x);
: json_query jsonb
| "\"\\\\x31\""
SELECT JSON_QUERY('1', '$x' PASSING '00000000-0000-0000-0000-000000000000'::uuid AS x);
: json_query jsonb
| "\"00000000-0000-0000-0000-000000000000\""
SELECT JSON_QUERY('1', '$x' PASSING 1 FORMAT JSON AS x);
: json_query jsonb
| 1
SELECT JSON_EXISTS('"2020-01-02"', '$.datetime() ? (@ < $x)' PASSING timestamptz '2020-01-03' AS x);
: json_exists boolean
| t
-- JSON_VALUE
SELECT v, JSON_VALUE(v, '$'), JSON_VALUE(v, '$' RETURNING int), JSON_VALUE(v, '$' RETURNING bool), JSON_VALUE(v, '$' RETURNING numeric(3, 1)), JSON_VALUE(v, '$' RETURNING char(2)), JSON_VALUE(v, '$' RETURNING date), JSON_VALUE(v, '$' RETURNING int[]), JSON_VALUE(v, '$' RETURNING bytea) FROM (VALUES (jsonb 'null'), ('true'), ('1'), ('1.25'), ('123'), ('"1"'), ('"abc"'), ('"2020-01-02"'), ('"{1,2}"'), ('[1]'), ('{}'), (NULL)) t (v);
: v jsonb | json_value text | json_value integer | json_value boolean | json_value numeric | json_value character | json_value date | json_value integer[] | json_value bytea
| null | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| true | t | NULL | t | NULL | "t " | NULL | NULL | \x74
| 1 | 1 | 1 | t | 1.0 | "1 " | NULL | NULL | \x31
| 1.25 | 1.25 | NULL | NULL | 1.3 | NULL | NULL | NULL | \x312e3235
| 123 | 123 | 123 | NULL | NULL | NULL | NULL | NULL | \x313233
| "\"1\"" | 1 | 1 | t | 1.0 | "1 " | NULL | NULL | \x31
| "\"abc\"" | abc | NULL | NULL | NULL | NULL | NULL | NULL | \x616263
| "\"2020-01-02\"" | 2020-01-02 | NULL | NULL | NULL | NULL | 2020-01-02 | NULL | \x323032302d30312d3032
| "\"{1,2}\"" | {1,2} | NULL | NULL | NULL | NULL | NULL | {1,2} | \x7b312c327d
| [1] | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| {} | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT JSON_VALUE('"a"', '$' RETURNING jsonb), JSON_VALUE('true', '$' RETURNING json), JSON_VALUE('null', '$' RETURNING jsonb);
: json_value jsonb | json_value json | json_value jsonb
| "\"a\"" | true | NULL
SELECT JSON_VALUE('[1,2]', '$[*]'), JSON_VALUE('[]', '$[*]'), JSON_VALUE('[1,2]', '$[*]' DEFAULT 'e' ON EMPTY DEFAULT 'f' ON ERROR), JSON_VALUE('[]', '$[*]' DEFAULT 'e' ON EMPTY DEFAULT 'f' ON ERROR), JSON_VALUE('[]', '$[*]' DEFAULT 'f' ON ERROR), JSON_VALUE('[]', '$[*]' ERROR ON ERROR), JSON_VALUE('null', '$' DEFAULT 'e' ON EMPTY), JSON_VALUE(NULL, '$' DEFAULT 'e' ON EMPTY);
: json_value text | json_value text | json_value text | json_value text | json_value text | json_value text | json_value text | json_value text
| NULL | NULL | f | e | NULL | NULL | NULL | NULL
SELECT JSON_VALUE('[1,2]', '$[*]' ERROR ON ERROR);
! 22034
SELECT JSON_VALUE('[1,2]', '$' ERROR ON ERROR);
! 2203F
SELECT JSON_VALUE('[]', '$[*]' ERROR ON EMPTY);
! 22035
SELECT JSON_VALUE('[]', '$[*]' ERROR ON EMPTY DEFAULT 'f' ON ERROR);
! 22035
SELECT JSON_VALUE('"a"', '$' RETURNING int ERROR ON ERROR);
! 22P02
SELECT JSON_VALUE('"abc"', '$' RETURNING varchar(2) ERROR ON ERROR);
! 22001
SELECT JSON_VALUE('1', 'strict $.a' ERROR ON ERROR);
! 2203A
SELECT JSON_VALUE('1', '$ / 0' DEFAULT 'f' ON ERROR), JSON_VALUE('"a"', '$' RETURNING int DEFAULT 1 + 2 ON ERROR), JSON_VALUE('"a"', '$' RETURNING int DEFAULT '7' ON ERROR), JSON_VALUE('"a"', '$' RETURNING int DEFAULT 1.6 ON ERROR), JSON_VALUE('1', '$.a' DEFAULT 5 ON EMPTY), JSON_VALUE('1', '$.a' DEFAULT NULL ON EMPTY), JSON_VALUE('1', '$.a' DEFAULT upper('x') ON EMPTY), JSON_VALUE('1', '$.a' RETURNING int DEFAULT -1 ON EMPTY);
: json_value text | json_value integer | json_value integer | json_value integer | json_value text | json_value text | json_value text | json_value integer
| f | 3 | 7 | 2 | 5 | NULL | X | -1
SELECT JSON_VALUE('1', '$' RETURNING int DEFAULT 'x' ON ERROR);
! 22P02
SELECT JSON_VALUE('1', '$.a' RETURNING char(2) DEFAULT 'abc' ON EMPTY);
! 22001
SELECT JSON_VALUE('1', '$.a' RETURNING char(2) DEFAULT 'abc'::text ON EMPTY);
! 22001
SELECT JSON_VALUE('1', '$.a' RETURNING numeric(3, 1) DEFAULT 1.25 ON EMPTY);
: json_value numeric
| 1.3
SELECT JSON_VALUE('1', '$.a' RETURNING int DEFAULT '1'::text ON EMPTY);
: json_value integer
| 1
SELECT JSON_VALUE('1', '$.a' RETURNING int DEFAULT true ON EMPTY);
: json_value integer
| 1
SELECT JSON_VALUE('1', '$.a' RETURNING int DEFAULT date '2020-01-01' ON EMPTY);
! 42846
SELECT JSON_VALUE('1', '$.a' RETURNING int DEFAULT jsonb '1' ON EMPTY);
: json_value integer
| 1
SELECT JSON_VALUE('1', '$.a' RETURNING int DEFAULT jsonb '"2"' ON EMPTY);
: json_value integer
| 2
SELECT JSON_VALUE('1', '$.a' DEFAULT jsonb '"a"' ON EMPTY);
: json_value text
| a
SELECT JSON_VALUE('1', '$.a' RETURNING int DEFAULT jsonb '"a"' ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT v ON EMPTY) FROM (VALUES ('a')) t (v);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT upper(v) ON EMPTY) FROM (VALUES ('a')) t (v);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT (SELECT 'a') ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT max('a') ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT generate_series(1, 2) ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT coalesce('a', 'b') ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$.a' DEFAULT CASE WHEN true THEN 'a' END ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$.a' RETURNING int[] DEFAULT ARRAY[1] ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$' RETURNING date DEFAULT current_date ON EMPTY);
! 42804
SELECT JSON_VALUE('1', '$' EMPTY ARRAY ON EMPTY);
! 42601
SELECT JSON_VALUE('1', '$' TRUE ON ERROR);
! 42601
SELECT JSON_VALUE('1', '$' NULL ON ERROR NULL ON EMPTY);
! 42601
SELECT JSON_VALUE('1', '$' WITH WRAPPER);
! 42601
SELECT JSON_VALUE('1', '$' RETURNING text FORMAT JSON);
! 42601
SELECT JSON_VALUE('1', '$' RETURNING record);
! 0A000
SELECT JSON_VALUE('"2020-01-02 03:04:05+06"', '$.datetime()'), JSON_VALUE('"2020-01-02 03:04:05+06"', '$.datetime()' RETURNING timestamptz), JSON_VALUE('"2020-01-02 03:04:05"', '$.datetime()' RETURNING date), JSON_VALUE('"03:04:05+06"', '$.datetime()'), JSON_VALUE('"2020-01-02 03:04:05+06"', '$.datetime()' RETURNING jsonb), JSON_QUERY('"2020-01-02 03:04:05+06"', '$.datetime()' RETURNING text OMIT QUOTES);
: json_value text | json_value timestamp with time zone | json_value date | json_value text | json_value jsonb | json_query text
| 2020-01-01 21:04:05+00 | 2020-01-01 21:04:05+00 | 2020-01-02 | 03:04:05+06 | "\"2020-01-02T03:04:05+06:00\"" | 2020-01-02T03:04:05+06:00
-- JSON_QUERY
SELECT v, JSON_QUERY(v, '$[*]'), JSON_QUERY(v, '$[*]' WITHOUT ARRAY WRAPPER), JSON_QUERY(v, '$[*]' WITH WRAPPER), JSON_QUERY(v, '$[*]' WITH CONDITIONAL WRAPPER), JSON_QUERY(v, '$[*]' WITH UNCONDITIONAL ARRAY WRAPPER), JSON_QUERY(v, '$[*]' OMIT QUOTES), JSON_QUERY(v, '$[*]' RETURNING text KEEP QUOTES ON SCALAR STRING), JSON_QUERY(v, '$[*]' RETURNING text OMIT QUOTES) FROM (VALUES (jsonb 'null'), ('true'), ('"a"'), ('"[1]"'), ('[]'), ('[1]'), ('[1,2]'), ('[[1]]'), ('{"a":1}')) t (v);
: v jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query text | json_query text
| null | null | null | [null] | null | [null] | null | null | null
| true | true | true | [true] | true | [true] | true | true | true
| "\"a\"" | "\"a\"" | "\"a\"" | ["a"] | "\"a\"" | ["a"] | NULL | "\"a\"" | a
| "\"[1]\"" | "\"[1]\"" | "\"[1]\"" | ["[1]"] | "\"[1]\"" | ["[1]"] | [1] | "\"[1]\"" | [1]
| [] | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| [1] | 1 | 1 | [1] | 1 | [1] | 1 | 1 | 1
| [1, 2] | NULL | NULL | [1, 2] | [1, 2] | [1, 2] | NULL | NULL | NULL
| [[1]] | [1] | [1] | [[1]] | [1] | [[1]] | [1] | [1] | [1]
| {"a": 1} | {"a": 1} | {"a": 1} | [{"a": 1}] | {"a": 1} | [{"a": 1}] | {"a": 1} | {"a": 1} | {"a": 1}
SELECT v, JSON_QUERY(v, '$' RETURNING int), JSON_QUERY(v, '$' RETURNING int OMIT QUOTES), JSON_QUERY(v, '$' RETURNING json), JSON_QUERY(v, '$' RETURNING json OMIT QUOTES), JSON_QUERY(v, '$' RETURNING bytea), JSON_QUERY(v, '$' RETURNING bytea FORMAT JSON), JSON_QUERY(v, '$' RETURNING varchar(3)), JSON_QUERY(v, '$' RETURNING int[]), JSON_QUERY(v, '$' RETURNING int[] OMIT QUOTES), JSON_QUERY(v, '$' RETURNING text[]), JSON_QUERY(v, '$' RETURNING bool), JSON_QUERY(v, '$' RETURNING jsonb[]) FROM (VALUES (jsonb 'null'), ('true'), ('1'), ('"1"'), ('"{1,2}"'), ('[1,"2",null]'), ('[]'), ('{"a":1}')) t (v);
: v jsonb | json_query integer | json_query integer | json_query json | json_query json | json_query bytea | json_query bytea | json_query character varying | json_query integer[] | json_query integer[] | json_query text[] | json_query boolean | json_query jsonb[]
| null | NULL | NULL | null | null | \x6e756c6c | \x6e756c6c | NULL | NULL | NULL | NULL | NULL | NULL
| true | NULL | NULL | true | true | \x74727565 | \x74727565 | NULL | NULL | NULL | NULL | t | NULL
| 1 | 1 | 1 | 1 | 1 | \x31 | \x31 | 1 | NULL | NULL | NULL | t | NULL
| "\"1\"" | NULL | 1 | "\"1\"" | 1 | \x223122 | \x223122 | "\"1\"" | NULL | NULL | NULL | NULL | NULL
| "\"{1,2}\"" | NULL | NULL | "\"{1,2}\"" | NULL | \x227b312c327d22 | \x227b312c327d22 | NULL | NULL | {1,2} | NULL | NULL | NULL
| [1, "2", null] | NULL | NULL | [1, "2", null] | [1, "2", null] | \x5b312c202232222c206e756c6c5d | \x5b312c202232222c206e756c6c5d | NULL | {1,2,NULL} | NULL | {1,2,NULL} | NULL | {1,"\"2\"",NULL}
| [] | NULL | NULL | [] | [] | \x5b5d | \x5b5d | [] | {} | NULL | {} | NULL | {}
| {"a": 1} | NULL | NULL | {"a": 1} | {"a": 1} | \x7b2261223a20317d | \x7b2261223a20317d | NULL | NULL | NULL | NULL | NULL | NULL
SELECT JSON_QUERY('1', '$.a' EMPTY ON EMPTY), JSON_QUERY('1', '$.a' EMPTY OBJECT ON EMPTY), JSON_QUERY('[1,2]', '$[*]' EMPTY ARRAY ON ERROR), JSON_QUERY('1', '$.a' DEFAULT '"x"' ON EMPTY), JSON_QUERY('1', '$.a' RETURNING text EMPTY OBJECT ON EMPTY), JSON_QUERY('1', '$.a' RETURNING int[] EMPTY ARRAY ON EMPTY), JSON_QUERY('1', '$.a' RETURNING bytea EMPTY ON EMPTY), JSON_QUERY('1', '$.a' WITH WRAPPER EMPTY OBJECT ON EMPTY), JSON_QUERY('1', '$.a' RETURNING text OMIT QUOTES DEFAULT jsonb '"x"' ON EMPTY);
: json_query jsonb | json_query jsonb | json_query jsonb | json_query jsonb | json_query text | json_query integer[] | json_query bytea | json_query jsonb | json_query text
| [] | {} | [] | "\"x\"" | {} | {} | \x5b5d | {} | x
SELECT JSON_QUERY('1', '$.a' RETURNING int EMPTY ON EMPTY);
! 42804
SELECT JSON_QUERY('"a"', '$' RETURNING int EMPTY ON ERROR);
! 42804
SELECT JSON_QUERY('1', '$.a' DEFAULT 1 ON EMPTY);
! 42846
SELECT JSON_QUERY('[1,2]', '$[*]' ERROR ON ERROR);
! 22034
SELECT JSON_QUERY('1', '$.a' ERROR ON EMPTY);
! 22035
SELECT JSON_QUERY('"a"', '$' OMIT QUOTES ERROR ON ERROR);
! 22P02
SELECT JSON_QUERY('1', '$' WITH WRAPPER OMIT QUOTES);
! 42601
SELECT JSON_QUERY('1', '$' WITH WRAPPER KEEP QUOTES), JSON_QUERY('1', '$' WITHOUT WRAPPER OMIT QUOTES);
: json_query jsonb | json_query jsonb
| [1] | 1
SELECT JSON_QUERY('1', '$' TRUE ON EMPTY);
! 42601
SELECT JSON_QUERY('1', '$' RETURNING int FORMAT JSON);
! 0A000
-- Domains and composite types
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
= CREATE DOMAIN
CREATE DOMAIN required AS text NOT NULL;
= CREATE DOMAIN
CREATE DOMAIN document AS jsonb CHECK (VALUE IS JSON OBJECT);
= CREATE DOMAIN
CREATE TYPE point2 AS (x int, y text);
= CREATE TYPE
CREATE TYPE mood AS ENUM ('sad', 'glad');
= CREATE TYPE
SELECT JSON_VALUE('1', '$' RETURNING positive)::int, JSON_VALUE('-1', '$' RETURNING positive)::int, JSON_VALUE('-1', '$' RETURNING positive DEFAULT 5 ON ERROR)::int, JSON_QUERY('-1', '$' RETURNING positive)::int, JSON_VALUE('"sad"', '$' RETURNING mood), JSON_VALUE('"x"', '$' RETURNING mood), JSON_QUERY('[]', '$' RETURNING document)::jsonb, JSON_VALUE('{"a":1}'::document, '$.a'), pg_typeof(JSON_VALUE('1', '$' RETURNING positive));
: json_value integer | json_value integer | json_value integer | json_query integer | json_value mood | json_value mood | json_query jsonb | json_value text | pg_typeof regtype
| 1 | NULL | 5 | NULL | sad | NULL | NULL | 1 | positive
SELECT JSON_VALUE('-1', '$' RETURNING positive ERROR ON ERROR);
! 23514
SELECT JSON_VALUE('-1', '$' RETURNING positive DEFAULT -5 ON ERROR);
! 42804
SELECT JSON_VALUE('null', '$' RETURNING required);
! 42804
SELECT JSON_VALUE('null', '$' RETURNING required DEFAULT 'x' ON ERROR)::text;
: json_value text
| x
SELECT JSON_VALUE('1', '$.a' RETURNING required DEFAULT 'x' ON ERROR)::text;
! 42804
SELECT JSON_VALUE(NULL, '$' RETURNING required DEFAULT 'x' ON ERROR)::text;
: json_value text
| x
SELECT JSON_VALUE(NULL, '$' RETURNING required)::text;
! 42804
SELECT JSON_QUERY('{"x":1,"y":[2]}', '$' RETURNING point2), JSON_QUERY('{"x":"a"}', '$' RETURNING point2), JSON_QUERY('[{"x":1}]', '$' RETURNING point2[]), JSON_VALUE('"(1,a)"', '$' RETURNING point2), JSON_QUERY('"(1,a)"', '$' RETURNING point2), JSON_QUERY('"(1,a)"', '$' RETURNING point2 OMIT QUOTES), JSON_QUERY('"[1,2]"', '$' RETURNING int4range OMIT QUOTES), JSON_QUERY('1', '$' RETURNING point2);
: json_query point2 | json_query point2 | json_query point2[] | json_value point2 | json_query point2 | json_query point2 | json_query int4range | json_query point2
| (1,[2]) | NULL | {"(1,)"} | (1,a) | NULL | (1,a) | [1,3) | NULL
SELECT JSON_QUERY('1', '$x' PASSING 1::positive AS x);
: json_query jsonb
| 1
SELECT JSON_OBJECT('a': 1 RETURNING required)::text, JSON_OBJECT('a': '{}'::document);
: json_object text | json_object json
| {"a" : 1} | {"a" : {}}
SELECT * FROM JSON_VALUE('1', '$'), JSON_QUERY('[1]', '$') q;
: json_value text | q jsonb
| 1 | [1]
CREATE DOMAIN short_answer AS text CHECK (length(VALUE) < 30);
= CREATE DOMAIN
CREATE DOMAIN any_answer AS text;
= CREATE DOMAIN
SELECT JSON_VALUE('true', '$' RETURNING short_answer), JSON_VALUE('true', '$' RETURNING any_answer), JSON_VALUE('[1]', '$' RETURNING short_answer);
: json_value text | json_value text | json_value text
| true | t | NULL
SELECT JSON_VALUE('"2024-01-02 03:04:05"', '$.datetime()' RETURNING short_answer), JSON_VALUE('null', '$' RETURNING short_answer);
: json_value text | json_value text
| 2024-01-02T03:04:05 | NULL
