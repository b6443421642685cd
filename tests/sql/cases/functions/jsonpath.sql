-- The canonical text.
SELECT p::jsonpath::text FROM unnest(ARRAY['lax $.a."b c"[*].*', 'STRICT $[0, 1 to last - 1]', '$.**{1 to last}.**.**{2}', '-(1 + $x) * 2 % -3',
  '$ ? (!(@.a <> .5e1) && (exists(@.b) || @ starts with "\u00e9"))', '($ like_regex "a" flag "qi") is unknown', '(1).type() /* c */', '$.size.last.datetime("DD")']) p;
: p text
| $."a"."b c"[*].*
| strict $[0,1 to last - 1]
| $.**{1 to last}.**.**{2}
| ((-(1 + $"x") * 2) % -3)
| "$?(!(@.\"a\" != 5) && (exists (@.\"b\") || @ starts with \"é\"))"
| ($ like_regex "a" flag "iq") is unknown
| (1).type()
| $."size"."last".datetime("DD")
SELECT ''::jsonpath;
! 22P02
SELECT '@'::jsonpath;
! 42601
SELECT 'last'::jsonpath;
! 42601
SELECT '$ ? (1)'::jsonpath;
! 42601
SELECT '1 < 2 < 3'::jsonpath;
! 42601
SELECT '$ like_regex "("'::jsonpath;
! 2201B
SELECT '$'::jsonpath = '$'::jsonpath;
! 42883

CREATE TABLE orders (d jsonb);
= CREATE TABLE
INSERT INTO orders VALUES ('{"id": 7, "note": null, "items": [{"sku": "Ab", "n": 2, "price": 1.5}, {"sku": "cd", "n": -1}, [3]]}');
= INSERT 0 1
CREATE TABLE paths (p jsonpath);
= CREATE TABLE
INSERT INTO paths VALUES ('$.items.sku'), ('strict $.items[*].sku'), ('$.items[last, 0 to 9].size()'), ('$.id[0]'), ('$.*.type()'),
  ('$.**.n'), ('strict $.**{last}'), ('$.items ? (@.n * @.price > 2).sku'), ('$.items.sku ? (@ like_regex "^a" flag "i")'),
  ('-$.items.n.abs()'), ('$.items.price.ceiling() / 3'), ('$.items.n > 1'), ('$.id == "7"'), ('$.note != 1'), ('$.* > 1'), ('strict $.* > 1'),
  ('$.items[0].keyvalue().key'), ('$.items ? ((@.n / 0 > 1) is unknown).n'), ('"1e2".double()'), ('$.missing');
= INSERT 0 20
SELECT p::text, jsonb_path_query_array(d, p, silent => true), d @? p, d @@ p FROM orders, paths;
: p text | jsonb_path_query_array jsonb | ?column? boolean | ?column? boolean
| $."items"."sku" | ["Ab", "cd"] | t | NULL
| strict $."items"[*]."sku" | ["Ab", "cd"] | NULL | NULL
| $."items"[last,0 to 9].size() | [1, 1, 1, 1] | t | NULL
| $."id"[0] | [7] | t | NULL
| $.*.type() | ["number", "null", "array"] | t | NULL
| $.**."n" | [2, -1, 2, -1] | t | NULL
| strict $.**{last} | [7, null, 2, "Ab", 1.5, -1, "cd", 3] | t | NULL
| $."items"?(@."n" * @."price" > 2)."sku" | ["Ab"] | t | NULL
| $."items"."sku"?(@ like_regex "^a" flag "i") | ["Ab"] | t | NULL
| (-$."items"."n".abs()) | [-2, -1] | t | NULL
| ($."items"."price".ceiling() / 3) | [0.66666666666666666667] | t | NULL
| ($."items"."n" > 1) | [true] | t | t
| ($."id" == "7") | [null] | t | NULL
| ($."note" != 1) | [true] | t | t
| ($.* > 1) | [true] | t | t
| strict ($.* > 1) | [null] | t | NULL
| $."items"[0].keyvalue()."key" | ["n", "sku", "price"] | t | NULL
| $."items"?((@."n" / 0 > 1) is unknown)."n" | [2, -1] | t | NULL
| "\"1e2\".double()" | [100] | t | NULL
| $."missing" | [] | f | NULL
SELECT jsonb_path_query(d, '$.items ? (@.n >= $min)', '{"min": -1}'), jsonb_path_query_first(d, '$.items.n') FROM orders;
: jsonb_path_query jsonb | jsonb_path_query_first jsonb
| {"n": 2, "sku": "Ab", "price": 1.5} | 2
| {"n": -1, "sku": "cd"} | 2
SELECT jsonb_path_exists(d, '$.items.n ? (1 / (@ + 1) > 0)'), jsonb_path_match(d, 'exists($.x)') FROM orders;
: jsonb_path_exists boolean | jsonb_path_match boolean
| t | f
SELECT jsonb_path_query(d, 'strict $.x') FROM orders;
! 2203A
SELECT jsonb_path_query(d, 'strict $.items[3]') FROM orders;
! 22033
SELECT jsonb_path_query(d, '$.items.n + 1') FROM orders;
! 22038
SELECT jsonb_path_query(d, '$x', silent => true) FROM orders;
! 42704
SELECT jsonb_path_query(d, '$', '1') FROM orders;
! 22023
SELECT jsonb_path_match(d, '$.id') FROM orders;
! 22038

-- Dates and times.
SELECT jsonb_path_query(d, '$.datetime()'), jsonb_path_query(d, '$.datetime().type()')
  FROM (VALUES ('["2024-02-29", "10:00:01", "10:00:01.5+02", "2024-02-29T10:00:00", "2024-02-29 10:00:00-03:30"]'::jsonb)) v (d);
: jsonb_path_query jsonb | jsonb_path_query jsonb
| "\"2024-02-29\"" | "\"date\""
| "\"10:00:01\"" | "\"time without time zone\""
| "\"10:00:01.5+02:00\"" | "\"time with time zone\""
| "\"2024-02-29T10:00:00\"" | "\"timestamp without time zone\""
| "\"2024-02-29T10:00:00-03:30\"" | "\"timestamp with time zone\""
SELECT jsonb_path_query('"29/02/24"', '$.datetime("DD/MM/YY")');
: jsonb_path_query jsonb
| "\"2024-02-29\""
SELECT jsonb_path_query('"29-02"', '$.datetime("DD/MM")');
! 22007
SELECT jsonb_path_query('"soon"', '$.datetime()');
! 22031
SELECT jsonb_path_match('"2024-01-01"', '$.datetime() < "2024-01-01 00:00:00+00".datetime()');
! 0A000
SET TIME ZONE 'Asia/Tokyo';
= SET
SELECT jsonb_path_match_tz('"2024-01-01"', '$.datetime() < "2024-01-01 00:00:00+00".datetime()');
: jsonb_path_match_tz boolean
| t
