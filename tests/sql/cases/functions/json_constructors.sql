-- IS JSON
SELECT v, v IS JSON, v IS NOT JSON, v IS JSON VALUE, v IS JSON SCALAR, v IS JSON ARRAY, v IS JSON OBJECT, v IS JSON WITH UNIQUE KEYS, v IS JSON WITHOUT UNIQUE FROM (VALUES (''), ('1'), (' "a" '), ('null'), ('[1,{"a":1,"a":2}]'), ('{"a":{"a":1}}'), ('{"a":1,"\u0061":2}'), ('{a}'), ('1 2'), (NULL)) t (v);
: v text | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| "" | f | t | f | f | f | f | f | f
| 1 | t | f | t | t | f | f | t | t
| " \"a\" " | t | f | t | t | f | f | t | t
| null | t | f | t | t | f | f | t | t
| [1,{"a":1,"a":2}] | t | f | t | f | t | f | f | t
| {"a":{"a":1}} | t | f | t | f | f | t | t | t
| {"a":1,"\u0061":2} | t | f | t | f | f | t | f | t
| {a} | f | t | f | f | f | f | f | f
| 1 2 | f | t | f | f | f | f | f | f
| NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT '{"a":1,"a":2}'::json IS JSON WITH UNIQUE, '{"a":1,"a":2}'::jsonb IS JSON WITH UNIQUE, '[]'::jsonb IS NOT JSON ARRAY, '\x7b7d'::bytea IS JSON OBJECT, NULL IS JSON, '1'::varchar IS JSON, '1'::char(3) IS JSON, '1'::name IS JSON;
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| f | t | f | t | NULL | t | t | t
SELECT '"\u0000"' IS JSON, '"\u0000"' IS JSON WITH UNIQUE, '"\ud800"' IS JSON, '"\ud800"' IS JSON WITH UNIQUE, '1e999999' IS JSON;
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | f | t
SELECT 1 IS JSON;
! 42804
SELECT '\xff'::bytea IS JSON;
! 22021
-- JSON, JSON_SCALAR and JSON_SERIALIZE
SELECT JSON('{ "a" : 1 } '), JSON(NULL), JSON('[1]'::text FORMAT JSON), JSON('\x5b5d'::bytea FORMAT JSON ENCODING UTF8), JSON('{"b":1,  "a":2}'::jsonb), JSON('{"a":1,"a":2}' WITHOUT UNIQUE KEYS), JSON('1'::json), JSON('1'::varchar);
: json json | json json | json json | json json | json json | json json | json json | json json
| "{ \"a\" : 1 } " | NULL | [1] | [] | {"a": 2, "b": 1} | {"a":1,"a":2} | 1 | 1
SELECT JSON('\x5b5d'::bytea);
: json json
| []
SELECT JSON('{"a":1,"a":2}' WITH UNIQUE KEYS);
! 22030
SELECT JSON('{"a":1,  "b":2}' WITH UNIQUE KEYS), JSON(NULL WITH UNIQUE);
: json json | json json
| {"a":1,  "b":2} | NULL
SELECT JSON('{"a":1}'::json WITH UNIQUE KEYS);
! 42804
SELECT JSON('1'::varchar WITH UNIQUE KEYS);
: json json
| 1
SELECT JSON('\x31'::bytea FORMAT JSON WITH UNIQUE KEYS);
: json json
| 1
SELECT JSON('1' FORMAT JSON WITH UNIQUE KEYS);
: json json
| 1
SELECT JSON('{');
! 22P02
SELECT JSON(1);
! 42846
SELECT JSON(1 FORMAT JSON);
! 42846
SELECT JSON();
! 42601
SELECT JSON('1' FORMAT JSON ENCODING UTF8);
! 42804
SELECT JSON('\x31'::bytea FORMAT JSON ENCODING UTF16);
! 22023
SELECT JSON('\x31'::bytea FORMAT JSON ENCODING latin1);
! 22023
SELECT JSON('1' RETURNING jsonb);
! 42601
SELECT json '[1]', pg_catalog.json('[2]');
: json json | json json
| [1] | [2]
SELECT JSON_SCALAR(1), JSON_SCALAR(1.50), JSON_SCALAR('a"'), JSON_SCALAR(NULL), JSON_SCALAR(true), JSON_SCALAR(date '2020-06-07'), JSON_SCALAR(timestamptz '2020-06-07 01:02:03'), JSON_SCALAR('{}'::jsonb), JSON_SCALAR(ARRAY[1, 2]), JSON_SCALAR(ROW(1, 'a')), JSON_SCALAR('NaN'::float8);
: json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json | json_scalar json
| 1 | 1.50 | "\"a\\\"\"" | NULL | true | "\"2020-06-07\"" | "\"2020-06-07T01:02:03+00:00\"" | {} | [1,2] | {"f1":1,"f2":"a"} | "\"NaN\""
SELECT JSON_SERIALIZE('{ "a" : 1 } '), JSON_SERIALIZE(NULL), JSON_SERIALIZE(JSON('1') RETURNING bytea), JSON_SERIALIZE('[1]' RETURNING varchar(5)), JSON_SERIALIZE('[1]' RETURNING char(5)), JSON_SERIALIZE('\x31'::bytea FORMAT JSON), JSON_SERIALIZE('1' RETURNING bytea FORMAT JSON ENCODING UTF8);
: json_serialize text | json_serialize text | json_serialize bytea | json_serialize character varying | json_serialize character | json_serialize text | json_serialize bytea
| "{ \"a\" : 1 } " | NULL | \x31 | [1] | "[1]  " | 1 | \x31
SELECT JSON_SERIALIZE('[1, 2]' RETURNING varchar(2));
! 22001
SELECT JSON_SERIALIZE('1' RETURNING jsonb);
! 42804
SELECT JSON_SERIALIZE('1' RETURNING int);
! 42804
SELECT JSON_SERIALIZE('{');
! 22P02
SELECT JSON_SERIALIZE(1);
! 42804
SELECT JSON_SERIALIZE('\x31'::bytea);
: json_serialize text
| 1
-- JSON_OBJECT
SELECT JSON_OBJECT(), JSON_OBJECT(RETURNING jsonb), JSON_OBJECT(RETURNING text FORMAT JSON), JSON_OBJECT(RETURNING bytea), JSON_OBJECT(RETURNING json FORMAT JSON);
: json_object json | json_object jsonb | json_object text | json_object bytea | json_object json
| {} | {} | {} | \x7b7d | {}
SELECT JSON_OBJECT('b': 1, 'a' VALUE 'x', 3: NULL, true: ARRAY[1], 1.5: ROW(1, 2), 'd' || 'e': date '2020-01-02');
: json_object json
| {"b" : 1, "a" : "x", "3" : null, "true" : [1], "1.5" : {"f1":1,"f2":2}, "de" : "2020-01-02"}
SELECT JSON_OBJECT('b': 1, 'a': NULL ABSENT ON NULL), JSON_OBJECT('b': 1, 'a': NULL NULL ON NULL RETURNING jsonb), JSON_OBJECT('a': NULL ABSENT ON NULL);
: json_object json | json_object jsonb | json_object json
| {"b" : 1} | {"a": null, "b": 1} | {}
SELECT JSON_OBJECT('b': '{"x":1}', 'a': '{"x":1}' FORMAT JSON, 'c': '\x5b5d'::bytea FORMAT JSON, 'd': '\x5b5d'::bytea, 'e': NULL FORMAT JSON);
: json_object json
| {"b" : "{\"x\":1}", "a" : {"x":1}, "c" : [], "d" : "\\x5b5d", "e" : null}
SELECT JSON_OBJECT('b': '{"x":1}'::jsonb, 'a': 1), JSON_OBJECT('b': '{"x":1}'::json, 'a': 1), JSON_OBJECT('b': '{"x":1}'::jsonb, 'a': 1 RETURNING text), JSON_OBJECT('b': '{"x":1}'::jsonb, 'a': 1 RETURNING json), JSON_OBJECT('b': '{"x":1}'::jsonb FORMAT JSON, 'a': 1);
: json_object jsonb | json_object json | json_object text | json_object json | json_object jsonb
| {"a": 1, "b": {"x": 1}} | {"b" : {"x":1}, "a" : 1} | {"b" : {"x": 1}, "a" : 1} | {"b" : {"x": 1}, "a" : 1} | {"a": 1, "b": {"x": 1}}
SELECT JSON_OBJECT('a': JSON_OBJECT('b': 1 RETURNING text)), JSON_OBJECT('a': JSON_OBJECT('b': 1 RETURNING text) FORMAT JSON), JSON_OBJECT('a': JSON_ARRAY(1 RETURNING jsonb));
: json_object json | json_object json | json_object jsonb
| {"a" : "{\"b\" : 1}"} | {"a" : {"b" : 1}} | {"a": [1]}
SELECT JSON_OBJECT('a': 1, 'a': 2), JSON_OBJECT('a': 1, 'a': 2 WITHOUT UNIQUE KEYS RETURNING jsonb), JSON_OBJECT('a': '{"b":1,"b":2}'::json WITH UNIQUE);
: json_object json | json_object jsonb | json_object json
| {"a" : 1, "a" : 2} | {"a": 2} | {"a" : {"b":1,"b":2}}
SELECT JSON_OBJECT('a': '{"b":1,"b":2}'::json WITH UNIQUE RETURNING jsonb);
: json_object jsonb
| {"a": {"b": 2}}
SELECT JSON_OBJECT(1: 1, '1': 2 WITH UNIQUE);
! 22030
SELECT JSON_OBJECT(1: 1, '1': NULL ABSENT ON NULL WITH UNIQUE KEYS);
! 22030
SELECT JSON_OBJECT(1: 1, '1': NULL ABSENT ON NULL WITH UNIQUE KEYS RETURNING jsonb);
! 22030
SELECT JSON_OBJECT(1: 1, '1': NULL ABSENT ON NULL RETURNING jsonb), JSON_OBJECT(1: 1, '1': NULL ABSENT ON NULL);
: json_object jsonb | json_object json
| {"1": 1} | {"1" : 1}
SELECT JSON_OBJECT(NULL: 1);
! 22004
SELECT JSON_OBJECT(NULL: 1 RETURNING jsonb);
! 22023
SELECT JSON_OBJECT(NULL: NULL ABSENT ON NULL RETURNING jsonb);
! 22023
SELECT JSON_OBJECT(ARRAY[1]: 1);
! 22023
SELECT JSON_OBJECT('"a"'::json: 1);
! 22023
SELECT JSON_OBJECT('a': 1 FORMAT JSON);
! 42804
SELECT JSON_OBJECT('a': '{' FORMAT JSON);
! 22P02
SELECT JSON_OBJECT('a': '1'::json FORMAT JSON ENCODING UTF8);
! 42804
SELECT JSON_OBJECT('a': 1 RETURNING int);
! 42846
SELECT JSON_OBJECT('a': 1 RETURNING int FORMAT JSON);
! 42846
SELECT JSON_OBJECT('a': 1 RETURNING record);
! 0A000
SELECT JSON_OBJECT('a': 1 RETURNING varchar(3));
! 22001
SELECT JSON_OBJECT('a': 1 RETURNING text FORMAT JSON ENCODING UTF8);
! 0A000
SELECT JSON_OBJECT('a': 1 RETURNING bytea FORMAT JSON ENCODING UTF16);
! 0A000
SELECT JSON_OBJECT('a': 1, 'b');
! 42601
SELECT JSON_OBJECT(ABSENT ON NULL);
! 42601
SELECT json_object('{a,1}'), json_object('{a}', '{1}'), JSON_OBJECT(key VALUE value), JSON_OBJECT(key: value), JSON_OBJECT(t.key:t.value) FROM (VALUES ('k', 1)) t (key, value);
: json_object json | json_object json | json_object json | json_object json | json_object json
| {"a" : "1"} | {"a" : "1"} | {"k" : 1} | {"k" : 1} | {"k" : 1}
-- JSON_ARRAY
SELECT JSON_ARRAY(), JSON_ARRAY(RETURNING jsonb), JSON_ARRAY(1, NULL, 'a', ARRAY[1], ROW(1)), JSON_ARRAY(1, NULL NULL ON NULL), JSON_ARRAY(NULL ABSENT ON NULL RETURNING jsonb), JSON_ARRAY('[1]' FORMAT JSON, '[1]'), JSON_ARRAY('{"a":1}'::jsonb), JSON_ARRAY(1 RETURNING bytea), JSON_ARRAY((SELECT 1), 2), JSON_ARRAY((SELECT 1) + 1);
: json_array json | json_array jsonb | json_array json | json_array json | json_array jsonb | json_array json | json_array jsonb | json_array bytea | json_array json | json_array json
| [] | [] | [1, "a", [1], {"f1":1}] | [1, null] | [] | [[1], "[1]"] | [{"a": 1}] | \x5b315d | [1, 2] | [2]
SELECT JSON_ARRAY(NULL NULL ON NULL), JSON_ARRAY(NULL);
: json_array json | json_array json
| [null] | []
SELECT JSON_ARRAY(NULL ON NULL);
! 42601
SELECT JSON_ARRAY(SELECT i FROM (VALUES (2), (NULL), (1)) t (i) ORDER BY i), JSON_ARRAY(SELECT ARRAY[i] FROM generate_series(1, 2) i), JSON_ARRAY(SELECT 1 UNION SELECT 2 ORDER BY 1 RETURNING jsonb), JSON_ARRAY(VALUES (1), (2)), JSON_ARRAY(WITH w AS (SELECT 'a') TABLE w), JSON_ARRAY(SELECT '{"a":1}'::jsonb);
: json_array json | json_array json | json_array jsonb | json_array json | json_array json | json_array jsonb
| [1, 2] | "[[1], \n [2]]" | [1, 2] | [1, 2] | ["a"] | [{"a": 1}]
SELECT JSON_ARRAY(SELECT 1 WHERE false), JSON_ARRAY(SELECT NULL::int), JSON_ARRAY(SELECT 1 WHERE false RETURNING jsonb);
: json_array json | json_array json | json_array jsonb
| NULL | [] | NULL
SELECT JSON_ARRAY(SELECT v FROM (VALUES ('[1]')) t (v) WHERE true FORMAT JSON RETURNING text);
: json_array text
| [[1]]
SELECT i, JSON_ARRAY(SELECT generate_series(1, i)) FROM generate_series(1, 3) i;
: i integer | json_array json
| 1 | [1]
| 2 | [1, 2]
| 3 | [1, 2, 3]
SELECT JSON_ARRAY(SELECT 1, 2);
! 42601
SELECT JSON_ARRAY((SELECT 1) UNION (SELECT 1));
: json_array json
| [1]
-- Aggregates
CREATE TABLE pairs (g int, k text, v int);
= CREATE TABLE
INSERT INTO pairs VALUES (1, 'b', 1), (1, 'a', NULL), (1, 'c', 3), (2, 'a', 4), (2, 'a', NULL), (3, 'z', NULL);
= INSERT 0 6
SELECT g, JSON_ARRAYAGG(v ORDER BY k, v), JSON_ARRAYAGG(v ORDER BY k DESC, v NULL ON NULL), JSON_ARRAYAGG(v ORDER BY v RETURNING jsonb), JSON_ARRAYAGG(k ORDER BY k RETURNING text) FILTER (WHERE v > 1), JSON_ARRAYAGG(to_jsonb(v) ORDER BY v) FROM pairs GROUP BY g ORDER BY g;
: g integer | json_arrayagg json | json_arrayagg json | json_arrayagg jsonb | json_arrayagg text | json_arrayagg jsonb
| 1 | [1, 3] | [3, 1, null] | [1, 3] | ["c"] | [1, 3]
| 2 | [4] | [4, null] | [4] | ["a"] | [4]
| 3 | [] | [null] | [] | NULL | []
SELECT JSON_ARRAYAGG(p ORDER BY k) FROM pairs p WHERE g = 1;
: json_arrayagg json
| "[{\"g\":1,\"k\":\"a\",\"v\":null}, \n {\"g\":1,\"k\":\"b\",\"v\":1}, \n {\"g\":1,\"k\":\"c\",\"v\":3}]"
SELECT JSON_ARRAYAGG(v), JSON_OBJECTAGG(k: v), JSON_ARRAYAGG(v RETURNING jsonb) FROM pairs WHERE false;
: json_arrayagg json | json_objectagg json | json_arrayagg jsonb
| NULL | NULL | NULL
SELECT JSON_ARRAYAGG(v::text FORMAT JSON ORDER BY v) FROM pairs;
: json_arrayagg json
| [1, 3, 4]
SELECT JSON_OBJECTAGG(k: v), JSON_OBJECTAGG(k VALUE v ABSENT ON NULL), JSON_OBJECTAGG(k: v WITH UNIQUE KEYS RETURNING jsonb), JSON_OBJECTAGG(k: v ABSENT ON NULL WITH UNIQUE RETURNING bytea) FROM (VALUES ('b', 1), ('a', NULL)) t (k, v);
: json_objectagg json | json_objectagg json | json_objectagg jsonb | json_objectagg bytea
| { "b" : 1, "a" : null } | { "b" : 1 } | {"a": null, "b": 1} | \x7b20226222203a2031207d
SELECT JSON_OBJECTAGG(k: v ABSENT ON NULL), JSON_OBJECTAGG(k: v ABSENT ON NULL RETURNING jsonb) FROM pairs WHERE g = 3;
: json_objectagg json | json_objectagg jsonb
| {  } | {}
SELECT JSON_OBJECTAGG(k: v ABSENT ON NULL WITH UNIQUE) FROM pairs WHERE g = 2;
! 22030
SELECT JSON_OBJECTAGG(k: v WITH UNIQUE RETURNING jsonb) FROM pairs WHERE g = 2;
! 22030
SELECT JSON_OBJECTAGG(NULL: 1);
! 22004
SELECT JSON_OBJECTAGG(NULL: 1 RETURNING jsonb);
! 22023
SELECT JSON_OBJECTAGG(NULL: NULL ABSENT ON NULL);
! 22004
SELECT JSON_ARRAYAGG('a'), JSON_ARRAYAGG(NULL), JSON_OBJECTAGG('a': 'b');
: json_arrayagg json | json_arrayagg json | json_objectagg json
| ["a"] | [] | { "a" : "b" }
SELECT k, JSON_ARRAYAGG(v) OVER (ORDER BY k), JSON_OBJECTAGG(k: v RETURNING jsonb) FILTER (WHERE v > 1) OVER w FROM pairs WHERE g = 1 WINDOW w AS (ORDER BY k) ORDER BY k;
: k text | json_arrayagg json | json_objectagg jsonb
| a | [] | NULL
| b | [1] | NULL
| c | [1, 3] | {"c": 3}
SELECT JSON_ARRAYAGG(v ORDER BY v) OVER () FROM pairs;
! 0A000
SELECT JSON_ARRAYAGG(DISTINCT v) FROM pairs;
! 42601
SELECT 1 FROM pairs WHERE JSON_ARRAYAGG(v) IS NULL;
! 42803
SELECT JSON_ARRAYAGG(JSON_ARRAYAGG(v)) FROM pairs;
! 42803
SELECT json_agg_strict(v ORDER BY k), jsonb_agg_strict(v ORDER BY k), json_object_agg_strict(k, v ORDER BY k), jsonb_object_agg_strict(k, v), json_object_agg_unique(k, v ORDER BY k), jsonb_object_agg_unique(k, v), json_object_agg_unique_strict(k, v ORDER BY k), jsonb_object_agg_unique_strict(k, v) FROM pairs WHERE g = 1;
: json_agg_strict json | jsonb_agg_strict jsonb | json_object_agg_strict json | jsonb_object_agg_strict jsonb | json_object_agg_unique json | jsonb_object_agg_unique jsonb | json_object_agg_unique_strict json | jsonb_object_agg_unique_strict jsonb
| [1, 3] | [1, 3] | { "b" : 1, "c" : 3 } | {"b": 1, "c": 3} | { "a" : null, "b" : 1, "c" : 3 } | {"a": null, "b": 1, "c": 3} | { "b" : 1, "c" : 3 } | {"b": 1, "c": 3}
SELECT json_object_agg_unique_strict(k, v) FROM pairs;
! 22030
SELECT jsonb_object_agg_unique(k, v) FROM pairs;
! 22030
-- As items of FROM
SELECT * FROM JSON_OBJECT('a': 1), JSON_ARRAY(1) AS a, JSON_SCALAR(1) s (x), JSON('1');
: json_object json | a json | x json | json json
| {"a" : 1} | [1] | 1 | 1
-- Before a colon, the name of a type is that of a column.
SELECT JSON_OBJECT(date: text, t.text: id, name || text: id), JSON_OBJECTAGG(text: id) OVER () FROM (VALUES (date '2020-01-02', 'x', 'n', 1)) t (date, text, name, id);
: json_object json | json_objectagg json
| {"2020-01-02" : "x", "x" : 1, "nx" : 1} | { "x" : 1 }
