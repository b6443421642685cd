SELECT * FROM json_to_record('{"a": 1, "b": {"x":  1}, "c": "s", "d": [[1, 2], [3, null]], "e": "{x}", "f": 1.26, "g": null}')
  AS r (a int, b text, c json, d int[], e text[], f numeric(3, 1), g jsonb, missing date);
: a integer | b text | c json | d integer[] | e text[] | f numeric | g jsonb | missing date
| 1 | {"x":  1} | "\"s\"" | {{1,2},{3,NULL}} | {x} | 1.3 | NULL | NULL
SELECT * FROM jsonb_to_recordset('[{"a": "2", "b": ["x", {}]}, {"b": []}]') AS (a int, b jsonb[]);
: a integer | b jsonb[]
| 2 | {"\"x\"","{}"}
| NULL | {}
CREATE TABLE t (id int, d jsonb);
= CREATE TABLE
INSERT INTO t VALUES (1, '[{"n": 1}, {"n": 2}]'), (2, '[]'), (3, NULL);
= INSERT 0 3
SELECT id, n FROM t, jsonb_to_recordset(d) r (n int) WHERE n > 1;
: id integer | n integer
| 1 | 2
SELECT id, n FROM t LEFT JOIN LATERAL jsonb_to_recordset(d) r (n int) ON true;
: id integer | n integer
| 1 | 1
| 1 | 2
| 2 | NULL
| 3 | NULL
SELECT id, n FROM t, jsonb_to_record(d -> 0) r (n int);
: id integer | n integer
| 1 | 1
| 2 | NULL
| 3 | NULL
@ ["[{\"id\": 4}]"]
INSERT INTO t SELECT * FROM json_to_recordset($1) AS r (id int, d jsonb) RETURNING *;
: id integer | d jsonb
| 4 | NULL
= INSERT 0 1
SELECT * FROM json_to_record('{}');
! 42601
SELECT * FROM json_to_record('[]') r (a int);
! 22023
SELECT * FROM jsonb_to_recordset('[1]') r (a int);
! 22023
SELECT * FROM jsonb_to_record('{"a": 1.5}') r (a int);
! 22P02
SELECT * FROM jsonb_to_record('{"a": [[1], 2]}') r (a int[]);
! 22P02
SELECT * FROM jsonb_to_record('{"a": "long"}') r (a varchar(2));
! 22001
SELECT * FROM jsonb_to_record('{}') r (a int, a int);
! 42701
