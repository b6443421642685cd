-- JSON.
SELECT JSON_OBJECT('b', 1, 'aa', 'x', 'a', NULL), JSON_ARRAY(1, 1.5, 2e0, 'é"', TRUE, NULL, JSON_ARRAY(), DATE '2024-01-01'), JSON_OBJECT(), CAST('{"a": 1.50, "a": [ 1,2 ]}' AS JSON), CAST(1 AS JSON), JSON_QUOTE('a"b'), JSON_UNQUOTE('"a\\tb"'), JSON_UNQUOTE('x');
: JSON_OBJECT('b', 1, 'aa', 'x', 'a', NULL) json | JSON_ARRAY(1, 1.5, 2e0, 'é"', TRUE, NULL, JSON_ARRAY(), DATE '2024-01-01') json | JSON_OBJECT() json | CAST('{"a": 1.50, "a": [ 1,2 ]}' AS JSON) json | CAST(1 AS JSON) json | JSON_QUOTE('a"b') text | JSON_UNQUOTE('"a\\tb"') text | JSON_UNQUOTE('x') text
| {"a": null, "b": 1, "aa": "x"} | [1, 1.5, 2.0, "é\"", true, null, [], "2024-01-01"] | {} | {"a": [1, 2]} | 1 | "\"a\\\"b\"" | "a\tb" | x
SELECT JSON_VALID('{'), JSON_VALID('[]'), JSON_VALID(NULL), JSON_TYPE('1'), JSON_TYPE('1.5'), JSON_TYPE('null'), JSON_TYPE('{}'), JSON_DEPTH('[[1]]'), JSON_LENGTH('{"a": [1, 2]}', '$.a'), JSON_LENGTH('1'), JSON_KEYS('{"b": 1, "a": 2}');
: JSON_VALID('{') integer | JSON_VALID('[]') integer | JSON_VALID(NULL) integer | JSON_TYPE('1') text | JSON_TYPE('1.5') text | JSON_TYPE('null') text | JSON_TYPE('{}') text | JSON_DEPTH('[[1]]') integer | JSON_LENGTH('{"a": [1, 2]}', '$.a') integer | JSON_LENGTH('1') integer | JSON_KEYS('{"b": 1, "a": 2}') json
| 0 | 1 | NULL | INTEGER | DOUBLE | "NULL" | OBJECT | 3 | 2 | 1 | ["a", "b"]
SELECT JSON_EXTRACT('{', '$');
! 3141
SELECT JSON_EXTRACT('{}', 'a');
! 3143
SELECT JSON_EXTRACT(1, '$');
! 3146
SELECT JSON_SET('{}', '$.*', 1);
! 3149
SELECT JSON_OBJECT(NULL, 1);
! 3158
SELECT JSON_OBJECT('a');
! 1582
CREATE TABLE docs (id int PRIMARY KEY, j json);
= 0
INSERT INTO docs VALUES (1, '{"name": "Rex", "age": 3, "tags": ["a", "b", "c"], "a b": {"c": null, "name": true}}'), (2, '{"name": "rex", "age": 10.5, "tags": []}'), (3, NULL), (4, '7');
= 4
INSERT INTO docs VALUES (5, '{');
! 3140
INSERT INTO docs VALUES (5, 5);
! 3140
SELECT id, j->'$.name', j->>'$.name', j->'$.tags[1]', j->'$.tags[last]', j->'$.tags[0 to 1]', j->'$."a b".c', j->'$**.name', j->'$.tags[*]', j->'$[0].age', JSON_EXTRACT(j, '$.age', '$.nope') FROM docs;
: id integer | j->'$.name' json | j->>'$.name' text | j->'$.tags[1]' json | j->'$.tags[last]' json | j->'$.tags[0 to 1]' json | j->'$."a b".c' json | j->'$**.name' json | j->'$.tags[*]' json | j->'$[0].age' json | JSON_EXTRACT(j, '$.age', '$.nope') json
| 1 | "\"Rex\"" | Rex | "\"b\"" | "\"c\"" | ["a", "b"] | null | ["Rex", true] | ["a", "b", "c"] | 3 | [3]
| 2 | "\"rex\"" | rex | NULL | NULL | NULL | NULL | ["rex"] | NULL | 10.5 | [10.5]
| 3 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 4 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT id, j->'$.name' = 'Rex', j->>'$.name' = 'rex', j->'$.age' > 5, j->'$.age' + 1, j->'$.tags' = JSON_ARRAY(), j = 7, CAST(j->'$.age' AS SIGNED), CONCAT(j->'$.name') FROM docs;
: id integer | j->'$.name' = 'Rex' integer | j->>'$.name' = 'rex' integer | j->'$.age' > 5 integer | j->'$.age' + 1 double | j->'$.tags' = JSON_ARRAY() integer | j = 7 integer | CAST(j->'$.age' AS SIGNED) integer | CONCAT(j->'$.name') text
| 1 | 1 | 0 | 0 | 4 | 0 | 0 | 3 | "\"Rex\""
| 2 | 0 | 1 | 1 | 11.5 | 1 | 0 | 10 | "\"rex\""
| 3 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 4 | NULL | NULL | NULL | NULL | NULL | 1 | NULL | NULL
SELECT id FROM docs ORDER BY j->'$.age' DESC, id;
: id integer
| 2
| 1
| 3
| 4
SELECT id, JSON_CONTAINS(j, '"a"', '$.tags'), JSON_CONTAINS(j, '{"tags": ["c", "a"]}'), JSON_CONTAINS_PATH(j, 'one', '$.x', '$.age'), JSON_CONTAINS_PATH(j, 'all', '$.x', '$.age'), 'b' MEMBER OF (j->'$.tags'), JSON_OVERLAPS(j->'$.tags', '["c", "z"]') FROM docs;
: id integer | JSON_CONTAINS(j, '"a"', '$.tags') integer | JSON_CONTAINS(j, '{"tags": ["c", "a"]}') integer | JSON_CONTAINS_PATH(j, 'one', '$.x', '$.age') integer | JSON_CONTAINS_PATH(j, 'all', '$.x', '$.age') integer | 'b' MEMBER OF (j->'$.tags') integer | JSON_OVERLAPS(j->'$.tags', '["c", "z"]') integer
| 1 | 1 | 1 | 1 | 0 | 1 | 1
| 2 | 0 | 0 | 1 | 0 | 0 | 0
| 3 | NULL | NULL | NULL | NULL | NULL | NULL
| 4 | NULL | 0 | 0 | 0 | NULL | NULL
SELECT JSON_SET('{"a": 1}', '$.a', 2, '$.b', 'x', '$.c.d', 3), JSON_INSERT('{"a": 1}', '$.a', 2, '$.b', NULL), JSON_REPLACE('{"a": 1}', '$.a', 2, '$.b', 3), JSON_SET('[1]', '$[5]', 2), JSON_SET('1', '$[1]', 2), JSON_SET('1', '$[0]', 2), JSON_SET(NULL, '$', 1);
: JSON_SET('{"a": 1}', '$.a', 2, '$.b', 'x', '$.c.d', 3) json | JSON_INSERT('{"a": 1}', '$.a', 2, '$.b', NULL) json | JSON_REPLACE('{"a": 1}', '$.a', 2, '$.b', 3) json | JSON_SET('[1]', '$[5]', 2) json | JSON_SET('1', '$[1]', 2) json | JSON_SET('1', '$[0]', 2) json | JSON_SET(NULL, '$', 1) json
| {"a": 2, "b": "x"} | {"a": 1, "b": null} | {"a": 2} | [1, 2] | [1, 2] | 2 | NULL
SELECT JSON_REMOVE('{"a": [1, 2], "b": 1}', '$.a[0]', '$.b'), JSON_ARRAY_APPEND('{"a": [1], "b": 2}', '$.a', 2, '$.b', 3), JSON_MERGE_PATCH('{"a": 1, "b": {"c": 1}}', '{"a": null, "b": {"d": 2}}'), JSON_MERGE_PRESERVE('{"a": 1}', '{"a": 2}', '[3]');
: JSON_REMOVE('{"a": [1, 2], "b": 1}', '$.a[0]', '$.b') json | JSON_ARRAY_APPEND('{"a": [1], "b": 2}', '$.a', 2, '$.b', 3) json | JSON_MERGE_PATCH('{"a": 1, "b": {"c": 1}}', '{"a": null, "b": {"d": 2}}') json | JSON_MERGE_PRESERVE('{"a": 1}', '{"a": 2}', '[3]') json
| {"a": [2]} | {"a": [1, 2], "b": [2, 3]} | {"b": {"c": 1, "d": 2}} | [{"a": [1, 2]}, 3]
UPDATE docs SET j = JSON_SET(j, '$.age', 3) WHERE id < 3;
= 1
SELECT JSON_ARRAYAGG(id), JSON_OBJECTAGG(id, j->'$.age') FROM docs;
: JSON_ARRAYAGG(id) json | JSON_OBJECTAGG(id, j->'$.age') json
| [1, 2, 3, 4] | {"1": 3, "2": 3, "3": null, "4": null}
SELECT JSON_ARRAY(1 = 1, IF(1, TRUE, FALSE), CASE WHEN 1 THEN 1 = 1 END, COALESCE(TRUE, FALSE), NULLIF(TRUE, FALSE), GREATEST(TRUE, FALSE), (SELECT TRUE), NOT IF(1, TRUE, FALSE)) a, CAST(IF(1, TRUE, FALSE) AS JSON) b;
: a json | b json
| [true, 1, 1, 1, 1, 1, true, false] | 1
SELECT JSON_MERGE_PATCH(NULL, '1') a, JSON_MERGE_PATCH('{}', NULL, '[1]', '{"a": 1}') b, JSON_MERGE_PATCH(NULL, '{"a": 1}') c, JSON_MERGE_PATCH('1', NULL) d, JSON_MERGE_PATCH('{"a": 1}', '{"a": null}') e;
: a json | b json | c json | d json | e json
| 1 | {"a": 1} | NULL | NULL | {}
SELECT CAST('[2]' AS JSON) < CAST('[1, 3]' AS JSON) a, CAST('[1, "a"]' AS JSON) < CAST('[1, 2]' AS JSON) b, CAST('[1]' AS JSON) < CAST('[1, 0]' AS JSON) c, CAST('[]' AS JSON) > CAST('"a"' AS JSON) d, CAST('10' AS JSON) >= 9.5 e, CAST('1' AS JSON) < NULL f;
: a integer | b integer | c integer | d integer | e integer | f integer
| 0 | 0 | 1 | 1 | 1 | NULL
