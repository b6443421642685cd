-- The canonical text.
SELECT p::jsonpath::text FROM unnest(ARRAY['lax $.a."b c"[*].*', 'STRICT $[0, 1 to last - 1]', '$.**{1 to last}.**.**{2}', '-(1 + $x) * 2 % -3',
  '$ ? (!(@.a <> .5e1) && (exists(@.b) || @ starts with "\u00e9"))', '($ like_regex "a" flag "qi") is unknown', '(1).type() /* c */', '$.size.last.datetime("DD")']) p;
SELECT ''::jsonpath;
SELECT '@'::jsonpath;
SELECT 'last'::jsonpath;
SELECT '$ ? (1)'::jsonpath;
SELECT '1 < 2 < 3'::jsonpath;
SELECT '$ like_regex "("'::jsonpath;
SELECT '$'::jsonpath = '$'::jsonpath;

CREATE TABLE orders (d jsonb);
INSERT INTO orders VALUES ('{"id": 7, "note": null, "items": [{"sku": "Ab", "n": 2, "price": 1.5}, {"sku": "cd", "n": -1}, [3]]}');
CREATE TABLE paths (p jsonpath);
INSERT INTO paths VALUES ('$.items.sku'), ('strict $.items[*].sku'), ('$.items[last, 0 to 9].size()'), ('$.id[0]'), ('$.*.type()'),
  ('$.**.n'), ('strict $.**{last}'), ('$.items ? (@.n * @.price > 2).sku'), ('$.items.sku ? (@ like_regex "^a" flag "i")'),
  ('-$.items.n.abs()'), ('$.items.price.ceiling() / 3'), ('$.items.n > 1'), ('$.id == "7"'), ('$.note != 1'), ('$.* > 1'), ('strict $.* > 1'),
  ('$.items[0].keyvalue().key'), ('$.items ? ((@.n / 0 > 1) is unknown).n'), ('"1e2".double()'), ('$.missing');
SELECT p::text, jsonb_path_query_array(d, p, silent => true), d @? p, d @@ p FROM orders, paths;
SELECT jsonb_path_query(d, '$.items ? (@.n >= $min)', '{"min": -1}'), jsonb_path_query_first(d, '$.items.n') FROM orders;
SELECT jsonb_path_exists(d, '$.items.n ? (1 / (@ + 1) > 0)'), jsonb_path_match(d, 'exists($.x)') FROM orders;
SELECT jsonb_path_query(d, 'strict $.x') FROM orders;
SELECT jsonb_path_query(d, 'strict $.items[3]') FROM orders;
SELECT jsonb_path_query(d, '$.items.n + 1') FROM orders;
SELECT jsonb_path_query(d, '$x', silent => true) FROM orders;
SELECT jsonb_path_query(d, '$', '1') FROM orders;
SELECT jsonb_path_match(d, '$.id') FROM orders;

-- Dates and times.
SELECT jsonb_path_query(d, '$.datetime()'), jsonb_path_query(d, '$.datetime().type()')
  FROM (VALUES ('["2024-02-29", "10:00:01", "10:00:01.5+02", "2024-02-29T10:00:00", "2024-02-29 10:00:00-03:30"]'::jsonb)) v (d);
SELECT jsonb_path_query('"29/02/24"', '$.datetime("DD/MM/YY")');
SELECT jsonb_path_query('"29-02"', '$.datetime("DD/MM")');
SELECT jsonb_path_query('"soon"', '$.datetime()');
SELECT jsonb_path_match('"2024-01-01"', '$.datetime() < "2024-01-01 00:00:00+00".datetime()');
SET TIME ZONE 'Asia/Tokyo';
SELECT jsonb_path_match_tz('"2024-01-01"', '$.datetime() < "2024-01-01 00:00:00+00".datetime()');
