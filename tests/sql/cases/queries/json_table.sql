SELECT * FROM JSON_TABLE('[{"a":1,"b":"x","c":[1]},{"a":"y","B":2},3]', '$[*]' COLUMNS (n FOR ORDINALITY, a int, b text, "B" int, c jsonb, d text PATH '$.c', e text FORMAT JSON PATH '$.b', f int[] PATH '$.c', g bool EXISTS PATH '$.b', h int EXISTS PATH '$.b', i text EXISTS PATH '$.b', j json PATH '$.b', k jsonb EXISTS PATH '$.c'));
: n integer | a integer | b text | B integer | c jsonb | d text | e text | f integer[] | g boolean | h integer | i text | j json | k jsonb
| 1 | 1 | x | NULL | [1] | NULL | "\"x\"" | {1} | t | 1 | true | "\"x\"" | true
| 2 | NULL | NULL | 2 | NULL | NULL | NULL | NULL | f | 0 | false | NULL | false
| 3 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | f | 0 | false | NULL | false
SELECT * FROM JSON_TABLE('[{"a":[1,2],"b":"x"}]', '$[*]' COLUMNS (a text PATH '$.a[*]' WITH WRAPPER, b text PATH '$.b' OMIT QUOTES, c text PATH '$.b' KEEP QUOTES, d text PATH '$.b' WITHOUT WRAPPER, e int PATH '$.x' DEFAULT 7 ON EMPTY, f int PATH '$.b' DEFAULT 8 ON ERROR, g jsonb PATH '$.x' EMPTY OBJECT ON EMPTY, h varchar(1) PATH '$.a[0]', i bool EXISTS PATH 'strict $.x' UNKNOWN ON ERROR, j text PATH '$.a' WITHOUT WRAPPER)) AS t;
: a text | b text | c text | d text | e integer | f integer | g jsonb | h character varying | i boolean | j text
| [1, 2] | x | "\"x\"" | "\"x\"" | 7 | 8 | {} | 1 | NULL | [1, 2]
SELECT t.* FROM JSON_TABLE('[1,2]', '$[*]' AS top COLUMNS (a int PATH '$', n FOR ORDINALITY)) t (x);
: x integer | n integer
| 1 | 1
| 2 | 2
SELECT json_table.a, json_table FROM JSON_TABLE('{"a":1}', '$' COLUMNS (a int));
: a integer | json_table record
| 1 | (1)
SELECT * FROM JSON_TABLE(NULL, '$' COLUMNS (a int));
: a integer
SELECT * FROM JSON_TABLE('[{"a":1},null]', '$[*]' COLUMNS (a int DEFAULT 0 ON EMPTY, path text, nested int, "a b" int, "x""y" int));
: a integer | path text | nested integer | a b integer | x"y integer
| 1 | NULL | NULL | NULL | NULL
| 0 | NULL | NULL | NULL | NULL
-- Nested paths
SELECT * FROM JSON_TABLE('[{"k":1,"a":[{"x":[1,2]},{"x":[]}],"b":[5,6]},{"k":2},{"k":3,"b":[7]}]', '$[*]' COLUMNS (n FOR ORDINALITY, NESTED PATH '$.a[*]' AS pa COLUMNS (an FOR ORDINALITY, NESTED '$.x[*]' COLUMNS (x int PATH '$'), has bool EXISTS PATH '$.x'), k int, NESTED PATH '$.b[*]' COLUMNS (bn FOR ORDINALITY, b int PATH '$' DEFAULT 0 ON EMPTY)));
: n integer | k integer | an integer | has boolean | x integer | bn integer | b integer
| 1 | 1 | 1 | t | 1 | NULL | NULL
| 1 | 1 | 1 | t | 2 | NULL | NULL
| 1 | 1 | 2 | t | NULL | NULL | NULL
| 1 | 1 | NULL | NULL | NULL | 1 | 5
| 1 | 1 | NULL | NULL | NULL | 2 | 6
| 2 | 2 | NULL | NULL | NULL | NULL | NULL
| 3 | 3 | NULL | NULL | NULL | 1 | 7
SELECT * FROM JSON_TABLE('[1,2,3]', '$[*] ? (@ > $x)' PASSING 1 AS x, 10 AS y COLUMNS (a int PATH '$ + $y', NESTED '$ ? (@ < $y / 4)' COLUMNS (b int PATH '$x')));
: a integer | b integer
| 12 | 1
| 13 | NULL
-- Errors
SELECT * FROM JSON_TABLE('1', 'strict $.a' COLUMNS (a int));
: a integer
SELECT * FROM JSON_TABLE('1', 'strict $.a' COLUMNS (a int) EMPTY ARRAY ON ERROR);
: a integer
SELECT * FROM JSON_TABLE('[{"a":1},2]', 'strict $[*].a' COLUMNS (a int PATH '$'));
: a integer
SELECT * FROM JSON_TABLE('1', 'strict $.a' COLUMNS (a int) ERROR ON ERROR);
! 2203A
SELECT * FROM JSON_TABLE('"a"', '$' COLUMNS (a int PATH '$') ERROR ON ERROR);
: a integer
| NULL
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int PATH '$', NESTED 'strict $.a' COLUMNS (b int)));
: a integer | b integer
| 1 | NULL
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int PATH '$', NESTED 'strict $.a' COLUMNS (b int)) ERROR ON ERROR);
! 2203A
SELECT * FROM JSON_TABLE('"a"', '$' COLUMNS (a int PATH '$' ERROR ON ERROR));
! 22P02
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int ERROR ON EMPTY));
! 22035
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (n FOR ORDINALITY, NESTED '$.x' COLUMNS (a int ERROR ON EMPTY)));
: n integer | a integer
| 1 | NULL
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int) NULL ON ERROR);
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS ());
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int, a text));
! 42712
SELECT * FROM JSON_TABLE('1', '$' AS a COLUMNS (a int));
! 42712
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int, NESTED '$' AS p COLUMNS (b int), NESTED '$' AS p COLUMNS (c int)));
! 42712
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a FOR ORDINALITY, b FOR ORDINALITY));
! 42601
SELECT * FROM JSON_TABLE('1', '$' || '' COLUMNS (a int));
! 0A000
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int PATH '$' || ''));
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int)) t (x, y);
! 42P10
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int)) WITH ORDINALITY;
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int EMPTY ON EMPTY));
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int EXISTS NULL ON ERROR));
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a text WITH WRAPPER OMIT QUOTES));
! 42601
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int FORMAT JSON));
! 0A000
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a date EXISTS PATH '$'));
! 42804
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int2 EXISTS PATH '$'));
! 42804
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a char(3) EXISTS PATH '$' ERROR ON ERROR));
! 22001
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int EXISTS PATH 'strict $.a' TRUE ON ERROR, b text EXISTS PATH 'strict $.a', c char(5) EXISTS PATH '$'));
: a integer | b text | c character
| 1 | false | "true "
SELECT * FROM JSON_TABLE('{', '$' COLUMNS (a int));
! 22P02
SELECT * FROM JSON_TABLE(1, '$' COLUMNS (a int));
! 42846
SELECT JSON_TABLE('1', '$' COLUMNS (a int));
! 42601
-- Lateral use
CREATE TABLE orders (id int PRIMARY KEY, body jsonb, least_count int);
= CREATE TABLE
INSERT INTO orders VALUES (1, '{"items":[{"sku":"a","n":2},{"sku":"b","n":5}]}', 3), (2, '{"items":[]}', 0), (3, NULL, 0);
= INSERT 0 3
SELECT id, i.* FROM orders, JSON_TABLE(body, '$.items[*]' COLUMNS (sku text, n int)) i ORDER BY id, sku;
: id integer | sku text | n integer
| 1 | a | 2
| 1 | b | 5
SELECT id, sku FROM orders o LEFT JOIN LATERAL JSON_TABLE(o.body, '$.items[*] ? (@.n > $n)' PASSING least_count AS n COLUMNS (sku text)) i ON true ORDER BY id;
: id integer | sku text
| 1 | b
| 2 | NULL
| 3 | NULL
SELECT id, (SELECT sum(n) FROM JSON_TABLE(body, '$.items[*]' COLUMNS (n int))) FROM orders ORDER BY id;
: id integer | sum bigint
| 1 | 7
| 2 | NULL
| 3 | NULL
UPDATE orders SET least_count = t.n FROM JSON_TABLE('[{"id":2,"n":9}]', '$[*]' COLUMNS (id int, n int)) t WHERE t.id = orders.id;
= UPDATE 1
INSERT INTO orders SELECT * FROM JSON_TABLE('{"id":4,"body":{}}', '$' COLUMNS (id int, body jsonb, n int)) RETURNING *;
: id integer | body jsonb | least_count integer
| 4 | {} | NULL
= INSERT 0 1
SELECT * FROM JSON_TABLE(max('1'), '$' COLUMNS (a int));
! 42803
SELECT * FROM JSON_TABLE('"2020-01-02 03:04:05+06"', '$.datetime()' COLUMNS (a text PATH '$', b text PATH '$.type()'));
: a text | b text
| 2020-01-02T03:04:05+06:00 | string
