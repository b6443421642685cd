SELECT * FROM JSON_TABLE('[{"a": 1}, {"a": "2"}, {"a": "x"}, {"a": [1]}, {}, {"a": null}, {"a": true}, {"a": 1.6}, {"a": 300}]', '$[*]' COLUMNS (n FOR ORDINALITY, i tinyint PATH '$.a' DEFAULT '-1' ON EMPTY DEFAULT '-2' ON ERROR, s varchar(4) PATH '$.a', j json PATH '$.a', e int EXISTS PATH '$.a')) AS t;
: n integer | i integer | s text | j json | e integer
| 1 | 1 | 1 | 1 | 1
| 2 | 2 | 2 | "\"2\"" | 1
| 3 | -2 | x | "\"x\"" | 1
| 4 | -2 | NULL | [1] | 1
| 5 | -1 | NULL | NULL | 0
| 6 | NULL | NULL | NULL | 1
| 7 | 1 | true | true | 1
| 8 | 2 | 1.6 | 1.6 | 1
| 9 | -2 | 300 | 300 | 1
SELECT * FROM JSON_TABLE('["2020-01-02", "soon", 1.255]', '$[*]' COLUMNS (d date PATH '$', m decimal(4,2) PATH '$', s char(4) PATH '$', t text PATH '$.x' DEFAULT '"none"' ON EMPTY)) t;
: d date | m decimal | s text | t text
| 2020-01-02 | NULL | NULL | none
| NULL | NULL | soon | none
| NULL | 1.26 | NULL | none
SELECT * FROM JSON_TABLE('[{"a": [1, 2], "b": [3], "k": "x"}, {"k": "y"}]', '$[*]' COLUMNS (NESTED PATH '$.a[*]' COLUMNS (n FOR ORDINALITY, a int PATH '$'), k text PATH '$.k', NESTED PATH '$.b[*]' COLUMNS (b int PATH '$'), whole json PATH '$.a[*]')) t;
: n integer | a integer | k text | b integer | whole json
| 1 | 1 | x | NULL | [1, 2]
| 2 | 2 | x | NULL | [1, 2]
| NULL | NULL | x | 3 | [1, 2]
| NULL | NULL | y | NULL | NULL
SELECT * FROM JSON_TABLE('[{}]', '$[*]' COLUMNS (a int PATH '$.a' ERROR ON EMPTY)) t;
! 3665
SELECT * FROM JSON_TABLE('[{}]', '$[*]' COLUMNS (a int PATH '$' ERROR ON ERROR)) t;
! 3666
SELECT * FROM JSON_TABLE('["x"]', '$[*]' COLUMNS (a int PATH '$' ERROR ON ERROR)) t;
! 3156
SELECT * FROM JSON_TABLE('[1]', '$[*]' COLUMNS (a int PATH '$' ERROR ON EMPTY ERROR ON ERROR)) t;
: a integer
| 1
SELECT * FROM JSON_TABLE('[1]', '$[*]' COLUMNS (a int PATH '$'));
! 3667
SELECT * FROM JSON_TABLE('[1', '$[*]' COLUMNS (a int PATH '$')) t;
! 3141
SELECT * FROM JSON_TABLE('[1]', '$[*]' COLUMNS (a int PATH '$', A int PATH '$')) t;
! 1060
CREATE TABLE post (id int PRIMARY KEY, body json);
= 0
INSERT INTO post VALUES (1, '{"tags": ["a", "B"]}'), (2, '{"tags": ["b"]}'), (3, NULL);
= 3
CREATE VIEW tags AS SELECT id, tag FROM post LEFT JOIN JSON_TABLE(body->'$.tags', '$[*]' COLUMNS (tag varchar(9) PATH '$')) t ON TRUE;
= 0
SELECT * FROM tags ORDER BY id, tag;
: id integer | tag text
| 1 | a
| 1 | B
| 2 | b
| 3 | NULL
SELECT count(*) FROM post p, JSON_TABLE(p.body, '$.tags[*]' COLUMNS (tag text PATH '$')) t WHERE tag = 'b';
: count(*) integer
| 2
SELECT id, (SELECT count(*) FROM JSON_TABLE(body, '$.tags[*]' COLUMNS (n FOR ORDINALITY)) t) AS n FROM post ORDER BY id;
: id integer | n integer
| 1 | 2
| 2 | 1
| 3 | 0
SET @ids = '[4, 5]';
= 0
INSERT INTO post (id) SELECT id FROM JSON_TABLE(@ids, '$[*]' COLUMNS (id int PATH '$')) t;
= 2
UPDATE post JOIN JSON_TABLE(@ids, '$[*]' COLUMNS (id int PATH '$', j json PATH '$')) t USING (id) SET body = j;
= 2
CREATE PROCEDURE remove(ids json) DELETE FROM post WHERE id IN (SELECT id FROM JSON_TABLE(ids, '$[*]' COLUMNS (id int PATH '$')) t);
= 0
CALL remove('[1, 4, 9]');
= 2
