-- JSON_SEARCH, JSON_VALUE, JSON_PRETTY, JSON_ARRAY_INSERT and multi-valued keys.
SET @j = '["abc", [{"k": "10"}, "def"], {"x": "abc"}, {"y y": "bcd", "1a": "b", "": "b", "é": "b"}]';
= 0
SELECT JSON_SEARCH(@j, 'all', '%b%') a, JSON_SEARCH(@j, 'one', 'abc') b, JSON_SEARCH(@j, 'ALL', 'ABC') c, JSON_SEARCH(@j, 'all', 10) d, JSON_SEARCH(NULL, 'all', 'a') e, JSON_SEARCH(@j, 'all', NULL) f, JSON_SEARCH('"x"', 'all', '_') g;
: a json | b json | c json | d json | e json | f json | g json
| ["$[0]", "$[2].x", "$[3].\"\"", "$[3].\"1a\"", "$[3].é", "$[3].\"y y\""] | "\"$[0]\"" | NULL | "\"$[1][0].k\"" | NULL | NULL | "\"$\""
SELECT JSON_SEARCH(@j, 'all', '%', NULL, '$[2]', '$[1]', '$[1][0]') a, JSON_SEARCH(@j, 'all', '10', '', '$**.k') b, JSON_SEARCH(@j, 'all', '%', NULL, '$[*].x', '$[0 to 1][last]') c, JSON_SEARCH(@j, 'all', '%', NULL, NULL) d, JSON_SEARCH('"x"', 'all', 'x', NULL, '$[0]') e, JSON_SEARCH('["a%c", "abc"]', 'all', 'a|%c', '|') f;
: a json | b json | c json | d json | e json | f json
| ["$[2].x", "$[1][0].k", "$[1][1]"] | "\"$[1][0].k\"" | ["$[2].x", "$[1][1]"] | NULL | NULL | "\"$[0]\""
SELECT JSON_SEARCH(@j, 'some', 'a');
! 3154
SELECT JSON_SEARCH(@j, 'one', 'a', 'ab');
! 1210
SELECT JSON_PRETTY('{"a": [1, {"b": []}, {}], "c\\"": "x"}') a, JSON_PRETTY('1.5') b, JSON_PRETTY(NULL) c;
: a text | b text | c text
| "{\n  \"a\": [\n    1,\n    {\n      \"b\": []\n    },\n    {}\n  ],\n  \"c\\\"\": \"x\"\n}" | 1.5 | NULL
SELECT JSON_ARRAY_INSERT('[1, 2]', '$[5]', 3, '$[0]', 0, '$[last]', 9, '$[last - 9]', NULL) a, JSON_ARRAY_INSERT('{"a": 1, "b": [[]]}', '$.a[0]', 3, '$.b[0][0]', 'x', '$.c[0]', 1) b, JSON_ARRAY_INSERT('[]', NULL, 1) c;
: a json | b json | c json
| [null, 0, 1, 2, 9, 3] | {"a": 1, "b": [["x"]]} | NULL
SELECT JSON_ARRAY_INSERT('[1]', '$', 1);
! 3165
SELECT JSON_ARRAY_INSERT('[1]', '$[*]', 1);
! 3149
CREATE TABLE docs (id int PRIMARY KEY, j json, KEY ((JSON_VALUE(j, '$.a' RETURNING SIGNED))));
= 0
INSERT INTO docs VALUES (1, '{"a": "x"}'), (2, '{"a": [1]}'), (3, '{"a": true}'), (4, '{"a": null}'), (5, '{"a": 1.5}'), (6, '{"a": "1.567"}'), (7, '{"a": -1}'), (8, '{"a": "12"}'), (9, '{}'), (10, NULL), (11, '{"a": "2020-01-02 03:04:05"}');
= 11
SELECT id, JSON_VALUE(j, '$.a') a, JSON_VALUE(j, '$.a' RETURNING SIGNED) b, JSON_VALUE(j, '$.a' RETURNING UNSIGNED) c, JSON_VALUE(j, '$.a' RETURNING DECIMAL(4, 2)) d, JSON_VALUE(j, '$.a' RETURNING DOUBLE) e, JSON_VALUE(j, '$.a' RETURNING CHAR(2)) f, JSON_VALUE(j, '$.a' RETURNING JSON) g FROM docs ORDER BY id;
: id integer | a text | b integer | c integer | d decimal | e double | f text | g json
| 1 | x | NULL | NULL | NULL | NULL | x | "\"x\""
| 2 | [1] | NULL | NULL | NULL | NULL | NULL | [1]
| 3 | true | 1 | 1 | 1.00 | 1 | NULL | true
| 4 | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 5 | 1.5 | 2 | 2 | 1.50 | 1.5 | NULL | 1.5
| 6 | 1.567 | NULL | NULL | 1.57 | 1.567 | NULL | "\"1.567\""
| 7 | -1 | -1 | NULL | -1.00 | -1 | -1 | -1
| 8 | 12 | 12 | 12 | 12.00 | 12 | 12 | "\"12\""
| 9 | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 10 | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 11 | 2020-01-02 03:04:05 | NULL | NULL | NULL | NULL | NULL | "\"2020-01-02 03:04:05\""
SELECT id, JSON_VALUE(j, '$.a' RETURNING DATE) a, JSON_VALUE(j, '$.a' RETURNING DATETIME) b FROM docs WHERE id IN (1, 2, 3, 4, 11) ORDER BY id;
: id integer | a date | b datetime
| 1 | NULL | NULL
| 2 | NULL | NULL
| 3 | NULL | NULL
| 4 | NULL | NULL
| 11 | 2020-01-02 | 2020-01-02 03:04:05
SELECT id, JSON_VALUE(j, '$.a' RETURNING SIGNED DEFAULT -5 ON EMPTY DEFAULT 6 ON ERROR) a, JSON_VALUE(j, '$.a' RETURNING CHAR(3) CHARACTER SET utf8mb4 DEFAULT 'no' ON EMPTY NULL ON ERROR) b FROM docs ORDER BY id;
: id integer | a integer | b text
| 1 | 6 | x
| 2 | 6 | [1]
| 3 | 1 | NULL
| 4 | NULL | NULL
| 5 | 2 | 1.5
| 6 | 6 | NULL
| 7 | -1 | -1
| 8 | 12 | 12
| 9 | -5 | no
| 10 | NULL | NULL
| 11 | 6 | NULL
SELECT id FROM docs WHERE JSON_VALUE(j, '$.a' RETURNING SIGNED) = 12 OR JSON_VALUE(j, '$.a') = 'X';
: id integer
| 8
SELECT JSON_VALUE('[1, 2]', '$[*]') a, JSON_VALUE('[1]', '$[0]' ERROR ON EMPTY ERROR ON ERROR) b, COLLATION(JSON_VALUE('1', '$')) c;
: a text | b text | c text
| NULL | 1 | utf8mb4_0900_bin
SELECT JSON_VALUE('{}', '$.a' ERROR ON EMPTY);
! 3966
SELECT JSON_VALUE('[1, 2]', '$[*]' ERROR ON ERROR);
! 3967
SELECT JSON_VALUE(j, '$.a' RETURNING SIGNED ERROR ON ERROR) FROM docs;
! 1690
CREATE TABLE tagged (id int PRIMARY KEY, j json, KEY tags ((CAST(j->'$.tags' AS UNSIGNED ARRAY))), KEY names (id, (CAST(j->'$.names' AS CHAR(9) ARRAY))));
= 0
INSERT INTO tagged VALUES (1, '{"tags": [1, 2]}'), (2, '{"tags": [2, 3], "names": ["a"]}'), (3, NULL);
= 3
SELECT id FROM tagged WHERE 2 MEMBER OF (j->'$.tags') ORDER BY id;
: id integer
| 1
| 2
SELECT id FROM tagged WHERE j IS NULL;
: id integer
| 3
ALTER TABLE tagged DROP COLUMN j;
! 3837
