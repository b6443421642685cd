-- Ranges and multiranges.
SELECT a::int4range, a::numrange FROM unnest(ARRAY['[1,3]', '(1,2)', ' ( 1 , 5 ] ', '[,]', '[2,2)', 'EMPTY', '["1",)']) a;
: a int4range | a numrange
| [1,4) | [1,3]
| empty | (1,2)
| [2,6) | (1,5]
| (,) | (,)
| empty | empty
| empty | empty
| [1,) | [1,)
SELECT daterange('2024-01-01', '2024-01-31', '(]'), daterange('2024-01-01', 'infinity', '[]'), tsrange('2024-01-01', NULL), int8range(NULL, 5);
: daterange daterange | daterange daterange | tsrange tsrange | int8range int8range
| [2024-01-02,2024-02-01) | [2024-01-01,infinity] | ["2024-01-01 00:00:00",) | (,5)
SELECT '[3,1]'::int4range;
! 22000
SELECT '[1,2,3]'::int4range;
! 22P02
SELECT '[1,2147483647]'::int4range;
! 22003
SELECT int4range(1, 2, 'x');
! 42601
CREATE TABLE spans (r numrange PRIMARY KEY);
= CREATE TABLE
INSERT INTO spans VALUES ('empty'), ('(,2)'), ('[2,10]'), ('(2,3)'), ('(10,)');
= INSERT 0 5
INSERT INTO spans VALUES ('[2.0,10.00]');
! 23505
SELECT r, lower(r), upper(r), isempty(r), lower_inc(r), upper_inc(r), lower_inf(r), upper_inf(r), r @> 2.0, 10.0 <@ r FROM spans ORDER BY r;
: r numrange | lower numeric | upper numeric | isempty boolean | lower_inc boolean | upper_inc boolean | lower_inf boolean | upper_inf boolean | ?column? boolean | ?column? boolean
| empty | NULL | NULL | t | f | f | f | f | f | f
| (,2) | NULL | 2 | f | f | f | t | f | f | f
| [2,10] | 2 | 10 | f | t | t | f | f | t | t
| (2,3) | 2 | 3 | f | f | f | f | f | f | f
| (10,) | 10 | NULL | f | f | f | f | t | f | f
SELECT a, b, a @> b, a <@ b, a && b, a << b, a >> b, a &< b, a &> b, a -|- b, a * b, range_merge(a, b), multirange(a) - b::nummultirange FROM spans x (a), spans y (b);
: a numrange | b numrange | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? numrange | range_merge numrange | ?column? nummultirange
| empty | empty | t | t | f | f | f | f | f | f | empty | empty | {}
| empty | (,2) | f | t | f | f | f | f | f | f | empty | (,2) | {}
| empty | [2,10] | f | t | f | f | f | f | f | f | empty | [2,10] | {}
| empty | (2,3) | f | t | f | f | f | f | f | f | empty | (2,3) | {}
| empty | (10,) | f | t | f | f | f | f | f | f | empty | (10,) | {}
| (,2) | empty | t | f | f | f | f | f | f | f | empty | (,2) | {(,2)}
| (,2) | (,2) | t | t | t | f | f | t | t | f | (,2) | (,2) | {}
| (,2) | [2,10] | f | f | f | t | f | t | f | t | empty | (,10] | {(,2)}
| (,2) | (2,3) | f | f | f | t | f | t | f | f | empty | (,3) | {(,2)}
| (,2) | (10,) | f | f | f | t | f | t | f | f | empty | (,) | {(,2)}
| [2,10] | empty | t | f | f | f | f | f | f | f | empty | [2,10] | {[2,10]}
| [2,10] | (,2) | f | f | f | f | t | f | t | t | empty | (,10] | {[2,10]}
| [2,10] | [2,10] | t | t | t | f | f | t | t | f | [2,10] | [2,10] | {}
| [2,10] | (2,3) | t | f | t | f | f | f | f | f | (2,3) | [2,10] | {[2,2],[3,10]}
| [2,10] | (10,) | f | f | f | t | f | t | f | t | empty | [2,) | {[2,10]}
| (2,3) | empty | t | f | f | f | f | f | f | f | empty | (2,3) | {(2,3)}
| (2,3) | (,2) | f | f | f | f | t | f | t | f | empty | (,3) | {(2,3)}
| (2,3) | [2,10] | f | t | t | f | f | t | t | f | (2,3) | [2,10] | {}
| (2,3) | (2,3) | t | t | t | f | f | t | t | f | (2,3) | (2,3) | {}
| (2,3) | (10,) | f | f | f | t | f | t | f | f | empty | (2,) | {(2,3)}
| (10,) | empty | t | f | f | f | f | f | f | f | empty | (10,) | {(10,)}
| (10,) | (,2) | f | f | f | f | t | f | t | f | empty | (,) | {(10,)}
| (10,) | [2,10] | f | f | f | f | t | f | t | t | empty | [2,) | {(10,)}
| (10,) | (2,3) | f | f | f | f | t | f | t | f | empty | (2,) | {(10,)}
| (10,) | (10,) | t | t | t | f | f | t | t | f | (10,) | (10,) | {}
SELECT r FROM spans WHERE r > '[2,3]' AND r && '[0,5]';
: r numrange
| [2,10]
| (2,3)
SELECT int4range(1, 5) + '[5,7]', int4range(1, 5) - '[3,7]';
: ?column? int4range | ?column? int4range
| [1,8) | [1,3)
SELECT int4range(1, 5) + '[6,7]';
! 22000
SELECT int4range(1, 5) - '[2,3]';
! 22000
SELECT int4range(1, 5) && numrange(1, 2);
! 42883
SELECT range_agg(r), range_intersect_agg(r), array_agg(r ORDER BY r) FROM spans WHERE r <> '[2,10]';
: range_agg nummultirange | range_intersect_agg numrange | array_agg numrange[]
| {(,2),(2,3),(10,)} | empty | {empty,"(,2)","(2,3)","(10,)"}
SELECT m, m @> 4, m @> int4range(1, 3), m * '{[2,8]}', m + '{[4,6]}', range_merge(m), upper(m), unnest(m) FROM (VALUES ('{[7,9), [1,2], empty, [3,4)}'::int4multirange)) v (m);
: m int4multirange | ?column? boolean | ?column? boolean | ?column? int4multirange | ?column? int4multirange | range_merge int4range | upper integer | unnest int4range
| {[1,4),[7,9)} | f | t | {[2,4),[7,9)} | {[1,9)} | [1,9) | 9 | [1,4)
| {[1,4),[7,9)} | f | t | {[2,4),[7,9)} | {[1,9)} | [1,9) | 9 | [7,9)
SELECT int4multirange(), int4multirange(int4range(1, 2)), nummultirange(numrange(5, 6), numrange(1, 2));
: int4multirange int4multirange | int4multirange int4multirange | nummultirange nummultirange
| {} | {[1,2)} | {[1,2),[5,6)}
SELECT '{[1,2],}'::int4multirange;
! 22P02
CREATE TABLE stays (during tstzrange CHECK (NOT isempty(during)));
= CREATE TABLE
SET TIME ZONE 'Europe/Berlin';
= SET
INSERT INTO stays VALUES ('[2024-06-01 12:00,2024-12-01)');
= INSERT 0 1
INSERT INTO stays VALUES ('empty');
! 23514
SET TIME ZONE 'Asia/Tokyo';
= SET
SELECT during, to_json(during) FROM stays WHERE during @> timestamptz '2024-07-01';
: during tstzrange | to_json json
| ["2024-06-01 19:00:00+09","2024-12-01 08:00:00+09") | "\"[\\\"2024-06-01 19:00:00+09\\\",\\\"2024-12-01 08:00:00+09\\\")\""
SELECT typname, typtype, rngsubtype::regtype, rngmultitypid::regtype, rngcanonical, rngsubdiff FROM pg_range JOIN pg_type ON oid = rngtypid;
: typname name | typtype "char" | rngsubtype regtype | rngmultitypid regtype | rngcanonical regproc | rngsubdiff regproc
| int4range | r | integer | int4multirange | int4range_canonical | int4range_subdiff
| numrange | r | numeric | nummultirange | - | numrange_subdiff
| tsrange | r | timestamp without time zone | tsmultirange | - | tsrange_subdiff
| tstzrange | r | timestamp with time zone | tstzmultirange | - | tstzrange_subdiff
| daterange | r | date | datemultirange | daterange_canonical | daterange_subdiff
| int8range | r | bigint | int8multirange | int8range_canonical | int8range_subdiff
