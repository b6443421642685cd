-- json keeps its text; jsonb sorts keys, keeps the last duplicate and normalises numbers.
SELECT t::json, t::jsonb, json_typeof(t::json), jsonb_typeof(t::jsonb)
  FROM (VALUES (' {"b":1, "aa":[ ], "a":2, "b":3}'), ('[1e2,1.50,-0]'), ('"\u00e9\ud83d\ude00\/\u0001"'), ('null'), ('true'), ('1E-2')) v (t) ORDER BY v.t;
: t json | t jsonb | json_typeof text | jsonb_typeof text
| " {\"b\":1, \"aa\":[ ], \"a\":2, \"b\":3}" | {"a": 2, "b": 3, "aa": []} | object | object
| "\"\\u00e9\\ud83d\\ude00\\/\\u0001\"" | "\"é😀/\\u0001\"" | string | string
| 1E-2 | 0.01 | number | number
| [1e2,1.50,-0] | [100, 1.50, 0] | array | array
| null | null | null | null
| true | true | boolean | boolean
SELECT '[1,]'::json;
! 22P02
SELECT '01'::jsonb;
! 22P02
SELECT ''::jsonb;
! 22P02
SELECT '{"a"}'::jsonb;
! 22P02
SELECT '"\ud83d"'::jsonb;
! 22P02
SELECT '"\u0000"'::jsonb;
! 22P05
SELECT repeat('[', 100000)::jsonb;
! 54001
SELECT '1'::json = '1'::json;
! 42883
SELECT j FROM unnest(ARRAY['{"a":1}', '{}', '[1,2]', '[3]', '[]', 'true', '10', '9', '"a"', 'null']::jsonb[]) j ORDER BY j;
: j jsonb
| []
| null
| "\"a\""
| 9
| 10
| true
| [3]
| [1, 2]
| {}
| {"a": 1}
SELECT count(DISTINCT j) FROM unnest(ARRAY['{"a":1,"b":2}', '{"b":2.0,"a":1}', '[1]']::jsonb[]) j;
: count bigint
| 2

CREATE TABLE documents (id int PRIMARY KEY, j json, b jsonb);
= CREATE TABLE
INSERT INTO documents SELECT 1, t::json, t::jsonb FROM (VALUES ('{"a": {"b": [1,"x\n",null]}, "n":null, "s": "é"}')) v (t);
= INSERT 0 1
SELECT j -> 'a', j ->> 's', j -> 'n', j ->> 'n', j -> 'z', j -> 0, j -> 'a' -> 'b' -> -2, j #> '{a,b,0}', j #>> '{a,b,1}', json_extract_path(j, 'a', 'b') FROM documents;
: ?column? json | ?column? text | ?column? json | ?column? text | ?column? json | ?column? json | ?column? json | ?column? json | ?column? text | json_extract_path json
| {"b": [1,"x\n",null]} | é | null | NULL | NULL | NULL | "\"x\\n\"" | 1 | "x\n" | [1,"x\n",null]
SELECT b -> 'a', b ->> 's', b -> 'n', b ->> 'n', b -> 'z', b -> 0, b -> 'a' -> 'b' -> -2, b #> '{a,b,9}', b #>> '{a,b,1}', jsonb_extract_path_text(b, 'a', 'b') FROM documents;
: ?column? jsonb | ?column? text | ?column? jsonb | ?column? text | ?column? jsonb | ?column? jsonb | ?column? jsonb | ?column? jsonb | ?column? text | jsonb_extract_path_text text
| {"b": [1, "x\n", null]} | é | null | NULL | NULL | NULL | "\"x\\n\"" | NULL | "x\n" | [1, "x\n", null]
SELECT b ? 'n', b ? 'b', b ?| '{z,s}', b ?& '{z,s}', b @> '{"a":{"b":[null,1]}}', b @> '{"a":{"b":1}}', '{"s":"é"}' <@ b, '["a"]'::jsonb @> '"a"', '["a"]'::jsonb ? 'a' FROM documents;
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | f | t | f | t | t | t
SELECT e.* FROM documents, json_each(j) e;
: key text | value json
| a | {"b": [1,"x\n",null]}
| n | null
| s | "\"é\""
SELECT e.* FROM documents, jsonb_each_text(b) e;
: key text | value text
| a | {"b": [1, "x\n", null]}
| n | NULL
| s | é
SELECT jsonb_object_keys(b) FROM documents;
: jsonb_object_keys text
| a
| n
| s
SELECT * FROM jsonb_array_elements('[1,"a",null]');
: value jsonb
| 1
| "\"a\""
| null
SELECT * FROM json_array_elements_text('[[1,  2],"a",null]');
: value text
| [1,  2]
| a
| NULL
SELECT json_array_length('[1,[2,3]]'), jsonb_array_length('[]'), json_strip_nulls(j), jsonb_strip_nulls(b), jsonb_pretty(b) FROM documents;
: json_array_length integer | jsonb_array_length integer | json_strip_nulls json | jsonb_strip_nulls jsonb | jsonb_pretty text
| 2 | 0 | {"a":{"b":[1,"x\n",null]},"s":"é"} | {"a": {"b": [1, "x\n", null]}, "s": "é"} | "{\n    \"a\": {\n        \"b\": [\n            1,\n            \"x\\n\",\n            null\n        ]\n    },\n    \"n\": null,\n    \"s\": \"é\"\n}"
SELECT jsonb_array_length('{}');
! 22023
SELECT * FROM jsonb_each('[]');
! 22023
SELECT * FROM json_array_elements('1');
! 22023

-- Changes.
SELECT '{"a":1,"b":2}'::jsonb || '{"a":3}', '[1]'::jsonb || '2', '1'::jsonb || '{}', '{"a":1,"b":2}'::jsonb - 'a', '["a","b"]'::jsonb - '{a,c}'::text[], '[1,2]'::jsonb - -1, '{"a":[1,2]}'::jsonb #- '{a,0}';
: ?column? jsonb | ?column? jsonb | ?column? jsonb | ?column? jsonb | ?column? jsonb | ?column? jsonb | ?column? jsonb
| {"a": 3, "b": 2} | [1, 2] | [1, {}] | {"b": 2} | ["b"] | [1] | {"a": [2]}
SELECT p, jsonb_set('{"a":[1,2]}', p, '0'), jsonb_set('{"a":[1,2]}', p, '0', false), jsonb_insert('{"a":[1,2]}', p, '0', true)
  FROM (VALUES ('{a,0}'::text[]), ('{a,-1}'), ('{a,9}'), ('{a,-9}'), ('{b}'), ('{b,c}'), ('{}')) v (p) ORDER BY p;
: p text[] | jsonb_set jsonb | jsonb_set jsonb | jsonb_insert jsonb
| {} | {"a": [1, 2]} | {"a": [1, 2]} | {"a": [1, 2]}
| {a,-1} | {"a": [1, 0]} | {"a": [1, 0]} | {"a": [1, 2, 0]}
| {a,-9} | {"a": [0, 1, 2]} | {"a": [1, 2]} | {"a": [0, 1, 2]}
| {a,0} | {"a": [0, 2]} | {"a": [0, 2]} | {"a": [1, 0, 2]}
| {a,9} | {"a": [1, 2, 0]} | {"a": [1, 2]} | {"a": [1, 2, 0]}
| {b} | {"a": [1, 2], "b": 0} | {"a": [1, 2]} | {"a": [1, 2], "b": 0}
| {b,c} | {"a": [1, 2]} | {"a": [1, 2]} | {"a": [1, 2]}
SELECT '1'::jsonb - 'a';
! 22023
SELECT '{}'::jsonb - 0;
! 22023
SELECT jsonb_set('[1]', '{a}', '0');
! 22P02
SELECT jsonb_set('{"a":1}', '{NULL}', '0');
! 22004
SELECT jsonb_insert('{"a":1}', '{a}', '0');
! 22023

-- Builders.
SELECT to_json('a"b'::text), to_json(1.50), to_json('nan'::float8), to_json(timestamptz '2024-01-02 03:04:05.5'), to_jsonb(date '2024-01-02'), to_jsonb(interval '1 day'), to_json('\x01'::bytea);
: to_json json | to_json json | to_json json | to_json json | to_jsonb jsonb | to_jsonb jsonb | to_json json
| "\"a\\\"b\"" | 1.50 | "\"NaN\"" | "\"2024-01-02T03:04:05.5+00:00\"" | "\"2024-01-02\"" | "\"1 day\"" | "\"\\\\x01\""
SELECT to_json(ARRAY[[1, 2], [3, NULL]]), array_to_json(ARRAY[[1], [2]], true), to_jsonb(ROW(1, 'a'::text)), row_to_json(r), row_to_json(r, true) FROM (SELECT 1 AS b, true AS a) r;
: to_json json | array_to_json json | to_jsonb jsonb | row_to_json json | row_to_json json
| [[1,2],[3,null]] | "[[1],\n [2]]" | {"f1": 1, "f2": "a"} | {"b":1,"a":true} | "{\"b\":1,\n \"a\":true}"
SELECT json_build_object('a', 1, 2, NULL, 'a', ARRAY['x']), jsonb_build_object('a', 1, 2, NULL, 'a', '{}'::json), json_build_array(1, 'a', NULL), jsonb_build_array(), json_build_object();
: json_build_object json | jsonb_build_object jsonb | json_build_array json | jsonb_build_array jsonb | json_build_object json
| {"a" : 1, "2" : null, "a" : ["x"]} | {"2": null, "a": {}} | [1, "a", null] | [] | {}
SELECT json_object('{a,1,b,NULL}'), jsonb_object('{{a,1},{b,2}}'), jsonb_object('{a,b}', '{1,2}');
: json_object json | jsonb_object jsonb | jsonb_object jsonb
| {"a" : "1", "b" : null} | {"a": "1", "b": "2"} | {"a": "1", "b": "2"}
SELECT to_json('a');
! 42804
SELECT jsonb_build_object('a');
! 22023
SELECT jsonb_build_object(NULL, 1);
! 22023
SELECT json_build_object(ARRAY[1], 1);
! 22023
SELECT jsonb_object('{a,b}', '{1}');
! 2202E

SELECT '1.5'::jsonb::int, '1.50'::jsonb::numeric, '1.5'::jsonb::float8, 'true'::jsonb::bool, '{"b":1,"a":2}'::json::jsonb::json, '"a"'::jsonb::text;
: int4 integer | numeric numeric | float8 double precision | bool boolean | json json | text text
| 2 | 1.50 | 1.5 | t | {"a": 2, "b": 1} | "\"a\""
SELECT '"1"'::jsonb::int;
! 22023
SELECT '1'::json::int;
! 42846
SELECT ('["a", "b"]'::jsonb)[0.0];
! 42804
