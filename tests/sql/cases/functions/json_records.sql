SELECT * FROM json_to_record('{"a": 1, "b": {"x":  1}, "c": "s", "d": [[1, 2], [3, null]], "e": "{x}", "f": 1.26, "g": null}')
  AS r (a int, b text, c json, d int[], e text[], f numeric(3, 1), g jsonb, missing date);
SELECT * FROM jsonb_to_recordset('[{"a": "2", "b": ["x", {}]}, {"b": []}]') AS (a int, b jsonb[]);
CREATE TABLE t (id int, d jsonb);
INSERT INTO t VALUES (1, '[{"n": 1}, {"n": 2}]'), (2, '[]'), (3, NULL);
SELECT id, n FROM t, jsonb_to_recordset(d) r (n int) WHERE n > 1;
SELECT id, n FROM t LEFT JOIN LATERAL jsonb_to_recordset(d) r (n int) ON true;
SELECT id, n FROM t, jsonb_to_record(d -> 0) r (n int);
@ ["[{\"id\": 4}]"]
INSERT INTO t SELECT * FROM json_to_recordset($1) AS r (id int, d jsonb) RETURNING *;
SELECT * FROM json_to_record('{}');
SELECT * FROM json_to_record('[]') r (a int);
SELECT * FROM jsonb_to_recordset('[1]') r (a int);
SELECT * FROM jsonb_to_record('{"a": 1.5}') r (a int);
SELECT * FROM jsonb_to_record('{"a": [[1], 2]}') r (a int[]);
SELECT * FROM jsonb_to_record('{"a": "long"}') r (a varchar(2));
SELECT * FROM jsonb_to_record('{}') r (a int, a int);
