-- Named arguments.
SELECT make_date(day => 3, year => 2024, month := 2), make_time(1, sec => 3, min => 2), make_interval(1, mins => 2);
: make_date date | make_time time without time zone | make_interval interval
| 2024-02-03 | 01:02:03 | 1 year 00:02:00
SELECT jsonb_set('{}', '{a}', '1', create_if_missing => false), jsonb_set_lax('{"a": 1}', '{a}', NULL, null_value_treatment => 'delete_key');
: jsonb_set jsonb | jsonb_set_lax jsonb
| {} | {}
SELECT * FROM jsonb_each(from_json => '{"a": 1}');
: key text | value jsonb
| a | 1
SELECT make_date(year => 1, 2, 3);
! 42601
SELECT make_date(year => 1, year => 2);
! 42601
SELECT make_date(1, 2, year => 3);
! 42883
SELECT make_date(1, day => 3);
! 42883
SELECT lower(x => 'a');
! 42883

-- VARIADIC.
SELECT concat(VARIADIC a), concat_ws('-', VARIADIC a), num_nulls(VARIADIC a), jsonb_build_array(VARIADIC a), format('x', VARIADIC a)
  FROM (VALUES (ARRAY[1, NULL, 3]), ('{}'), (NULL)) v (a);
: concat text | concat_ws text | num_nulls integer | jsonb_build_array jsonb | format text
| 13 | 1-3 | 1 | [1, null, 3] | x
| "" | "" | 0 | [] | x
| NULL | NULL | NULL | NULL | x
SELECT json_build_object(VARIADIC '{{a,1},{b,2}}'::text[]), jsonb_extract_path_text('{"a": [5]}', VARIADIC '{a,0}');
: json_build_object json | jsonb_extract_path_text text
| {"a" : "1", "b" : "2"} | 5
SELECT concat(VARIADIC 1);
! 42804
SELECT concat(VARIADIC ARRAY[1], 2);
! 42601

-- Calls with keywords, also as a view stores them.
CREATE VIEW v AS SELECT format('%s%s', VARIADIC ARRAY[1, 2]), substring('abcd' SIMILAR 'a#"b_#"%' ESCAPE '#'), substring('abcd' FOR 2 FROM 3) AS tail,
  trim(LEADING FROM ' a '), overlay('abc', 'x', 2), normalize(U&'\FB01', NFKC), U&'e\0301' IS NORMALIZED, 'é' IS NOT NFD NORMALIZED AS composed;
= CREATE VIEW
SELECT * FROM v;
: format text | substring text | tail text | ltrim text | overlay text | normalize text | is_normalized boolean | composed boolean
| 12 | bc | cd | "a " | axc | fi | f | t
SELECT int4multirange(VARIADIC ARRAY[int4range(1, 3), int4range(2, 5)])::text;
: int4multirange text
| {[1,5)}

-- Calls with keywords within each other.
SELECT substring(trim(FROM a) FOR length(trim(BOTH FROM ' xy ')) FROM 2) FROM json_to_record(trim(FROM ' {"a": " abcd"}')::json) AS (a text);
: substring text
| bc
-- OPERATOR(...) has the precedence of "any other operator", whatever its symbol.
SELECT 'ab' LIKE 'a' OPERATOR(pg_catalog.||) '%', 2 OPERATOR(pg_catalog.*) 3 + 1, 1 OPERATOR(pg_catalog.=) 1 = true, 'a' OPERATOR(pg_catalog.=) 'a' || 'b';
: ?column? boolean | ?column? integer | ?column? boolean | ?column? text
| t | 8 | t | trueb
SELECT 2 BETWEEN 1 AND 1 OPERATOR(pg_catalog.+) 1, OPERATOR(pg_catalog.-) 2 + 3, OPERATOR(@) -4, 1 operator;
: ?column? boolean | ?column? integer | ?column? integer | operator integer
| t | -5 | 4 | 1
SELECT ROW(date '2020-01-01', date '2020-02-01') OVERLAPS ROW(date '2020-01-31', interval '1 day'), 'ab' ~ similar_escape('a%', NULL);
: overlaps boolean | ?column? boolean
| t | t
SELECT jsonb_extract_path(from_json => '{"a": 1}', VARIADIC path_elems => ARRAY['a']), json_extract_path_text('[2]', VARIADIC path_elems => '{0}');
: jsonb_extract_path jsonb | json_extract_path_text text
| 1 | 2
SELECT booleq(true, false), boollt(false, true), range_contains(int4range(1, 9), int4range(2, 3)), range_minus(int4range(1, 9), int4range(5, 20));
: booleq boolean | boollt boolean | range_contains boolean | range_minus int4range
| f | t | t | [1,5)
