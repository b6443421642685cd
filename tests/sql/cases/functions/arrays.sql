SELECT t::text[], cardinality(t::text[]), array_ndims(t::text[]), array_dims(t::text[]), array_length(t::text[], 1), array_lower(t::text[], 1), array_upper(t::text[], 2)
  FROM (VALUES ('{}'), (' { a , b c } '), ('{NULL,"NULL",""}'), ('{"a\"b","{",\,}'), ('{{a,b},{c,d}}'), ('[0:1]={a,b}')) v (t) ORDER BY v.t;
: t text[] | cardinality integer | array_ndims integer | array_dims text | array_length integer | array_lower integer | array_upper integer
| {a,"b c"} | 2 | 1 | [1:2] | 2 | 1 | NULL
| [0:1]={a,b} | 2 | 1 | [0:1] | 2 | 0 | NULL
| {"a\"b","{",","} | 3 | 1 | [1:3] | 3 | 1 | NULL
| {NULL,"NULL",""} | 3 | 1 | [1:3] | 3 | 1 | NULL
| {{a,b},{c,d}} | 4 | 2 | [1:2][1:2] | 2 | 1 | 2
| {} | 0 | NULL | NULL | NULL | NULL | NULL
SELECT '{a,}'::text[];
! 22P02
SELECT '{{a},{b,c}}'::text[];
! 22P02
SELECT '[1:3]={a}'::text[];
! 22P02
SELECT '{{{{{{{a}}}}}}}'::text[];
! 54000
SELECT '{a}'::int[];
! 22P02
SELECT ARRAY[ARRAY[1], ARRAY[2, 3]];
! 2202E
SELECT ARRAY[timestamp '2024-01-02'], ARRAY['\x01'::bytea], ARRAY[true], ROW(1, NULL, '', 'a "b"', ARRAY[1, 2]), ARRAY[ROW(1, 2)];
: array timestamp without time zone[] | array bytea[] | array boolean[] | row record | array record[]
| {"2024-01-02 00:00:00"} | {"\\x01"} | {t} | (1,,"","a ""b""","{1,2}") | {"(1,2)"}

SELECT a[0], a[2], a[9], a[1:2], a[:0], a[2:1], m[2][1], m[1], m[1:2][2:2], m[2:] FROM (SELECT '[0:2]={1,2,3}'::int[] AS a, ARRAY[[1, 2], [3, 4]] AS m) s;
: a integer | a integer | a integer | a integer[] | a integer[] | a integer[] | m integer | m integer | m integer[] | m integer[]
| 1 | 3 | NULL | {2,3} | {1} | {} | 3 | NULL | {{2},{4}} | {{3,4}}
SELECT a FROM (VALUES ('{}'::int[]), ('{1}'), ('{1,NULL}'), ('{1,2}'), ('{{1,2}}'), ('[0:1]={1,2}'), ('{2}')) v (a) ORDER BY a;
: a integer[]
| {}
| {1}
| [0:1]={1,2}
| {1,2}
| {{1,2}}
| {1,NULL}
| {2}

SELECT ARRAY[1] || 2, 0 || ARRAY[1], ARRAY[1] || '{2,3}', ARRAY[1] || 2.5, ARRAY[1] || NULL, array_append(NULL, 1), array_prepend(0, '[5:5]={1}'::int[]);
: ?column? integer[] | ?column? integer[] | ?column? integer[] | ?column? numeric[] | ?column? integer[] | array_append integer[] | array_prepend integer[]
| {1,2} | {0,1} | {1,2,3} | {1,2.5} | {1} | {1} | [5:6]={0,1}
SELECT ARRAY[[1, 2]] || ARRAY[3, 4], ARRAY[[1, 2]] || ARRAY[[3, 4]], array_cat('{}', ARRAY['a']), ARRAY['a'] || 'b'::text;
: ?column? integer[] | ?column? integer[] | array_cat text[] | ?column? text[]
| {{1,2},{3,4}} | {{1,2},{3,4}} | {a} | {a,b}
SELECT ARRAY[[1, 2]] || ARRAY[3];
! 2202E
SELECT ARRAY[[1]] || 2;
! 22000
SELECT ARRAY[1] || 'a'::text;
! 42883
SELECT ARRAY[1, 2] @> ARRAY[2, 2], ARRAY[1] @> '{}', ARRAY[1, NULL] @> ARRAY[NULL::int], ARRAY[1] <@ ARRAY[[1, 2]], ARRAY[1, 2] && ARRAY[2, 3], ARRAY[1] && '{NULL}';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | t | f | t | t | f
SELECT ARRAY[1] @> ARRAY[1::int8];
! 42883

SELECT array_position(a, 1), array_position(a, 1, 2), array_position(a, NULL), array_position(a, 9), array_positions(a, 1), array_remove(a, 1), array_remove(a, NULL), array_replace(a, NULL, 0), trim_array(a, 1)
  FROM (SELECT ARRAY[1, NULL, 1] AS a) s;
: array_position integer | array_position integer | array_position integer | array_position integer | array_positions integer[] | array_remove integer[] | array_remove integer[] | array_replace integer[] | trim_array integer[]
| 1 | 3 | 2 | NULL | {1,3} | {NULL} | {1,1} | {1,0,1} | {1,NULL}
SELECT array_position(ARRAY[[1]], 1);
! 0A000
SELECT trim_array(ARRAY[1], 2);
! 2202E
SELECT array_fill(7, ARRAY[2, 2]), array_fill('a'::text, ARRAY[1], ARRAY[0]), array_fill(1, ARRAY[0]), array_to_string(ARRAY[1, NULL, 3], ','), array_to_string(ARRAY[1, NULL], ',', '*');
: array_fill integer[] | array_fill text[] | array_fill integer[] | array_to_string text | array_to_string text
| {{7,7},{7,7}} | [0:0]={a} | {} | 1,3 | 1,*
SELECT array_fill(1, ARRAY[100000, 100000]);
! 54000
SELECT cardinality('{1}');
! 42804
SELECT unnest(ARRAY[[1, 2], [3, NULL]]);
: unnest integer
| 1
| 2
| 3
| NULL
SELECT generate_subscripts('[0:1]={a,b}'::text[], 1), generate_subscripts(ARRAY[[1, 2]], 2, true);
: generate_subscripts integer | generate_subscripts integer
| 0 | 2
| 1 | 1
SELECT ARRAY[1.5, 2.5]::int[], '[0:0]={1}'::int[]::text[], ARRAY['abc']::varchar(2)[], ARRAY['1']::text[]::int[], ARRAY[1]::text;
: array integer[] | text text[] | array character varying[] | array integer[] | array text
| {2,3} | [0:0]={1} | {ab} | {1} | {1}

CREATE TYPE grade AS ENUM ('a', 'b', 'c');
= CREATE TYPE
SELECT enum_range('b'::grade, NULL)::text, enum_range(NULL, 'b'::grade)::text, enum_range('c'::grade, 'a')::text;
: enum_range text | enum_range text | enum_range text
| {b,c} | {a,b} | {}
