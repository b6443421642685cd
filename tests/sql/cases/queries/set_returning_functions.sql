CREATE TABLE post (id int PRIMARY KEY, tags text[], doc jsonb);
= CREATE TABLE
INSERT INTO post VALUES (1, '{a,b}', '{"x": 1, "y": [2]}'), (2, '{}', '{}'), (3, NULL, NULL), (4, '{b,NULL}', '{"x": null}');
= INSERT 0 4
SELECT * FROM generate_series(1, 2);
: generate_series integer
| 1
| 2
SELECT * FROM generate_series(5, 1, -3) g;
: g integer
| 5
| 2
SELECT g.n FROM generate_series(1, 2::int8) AS g (n);
: n bigint
| 1
| 2
SELECT * FROM generate_series(1, NULL);
: generate_series integer
SELECT * FROM generate_series(1, 2, 0);
! 22023
SELECT * FROM unnest(ARRAY['x', 'y']) WITH ORDINALITY;
: unnest text | ordinality bigint
| x | 1
| y | 2
SELECT * FROM unnest(ARRAY[1, 2], ARRAY['x']) WITH ORDINALITY AS u (a, b, n);
: a integer | b text | n bigint
| 1 | x | 1
| 2 | NULL | 2
SELECT * FROM lower('A');
: lower text
| a
-- A function in FROM can read the columns to its left without LATERAL.
SELECT id, tag FROM post, unnest(tags) tag;
: id integer | tag text
| 1 | a
| 1 | b
| 4 | b
| 4 | NULL
SELECT id, tag, n FROM post LEFT JOIN unnest(tags) WITH ORDINALITY u (tag, n) ON n > 1;
: id integer | tag text | n bigint
| 1 | b | 2
| 2 | NULL | NULL
| 3 | NULL | NULL
| 4 | NULL | 2
SELECT id, e.* FROM post CROSS JOIN LATERAL jsonb_each(doc) e;
: id integer | key text | value jsonb
| 1 | x | 1
| 1 | y | [2]
| 4 | x | null
SELECT value, e FROM jsonb_array_elements('[1]') e;
: value jsonb | e jsonb
| 1 | 1
SELECT id FROM post WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t = 'a');
: id integer
| 1
SELECT d::date, count(id) FROM generate_series(timestamp '2020-01-01', '2020-01-02', '1 day') d
  LEFT JOIN post ON id + 1 = extract(day FROM d) GROUP BY d ORDER BY d;
: d date | count bigint
| 2020-01-01 | 0
| 2020-01-02 | 1

SELECT id, unnest(tags) FROM post;
: id integer | unnest text
| 1 | a
| 1 | b
| 4 | b
| 4 | NULL
SELECT generate_series(1, 3) * 10 AS n, unnest(ARRAY['x', 'y']);
: n integer | unnest text
| 10 | x
| 20 | y
| 30 | NULL
SELECT generate_series(1, generate_series(1, 2));
: generate_series integer
| 1
| 1
| 2
SELECT unnest(tags) AS tag, count(*) FROM post GROUP BY tag;
: tag text | count bigint
| NULL | 1
| a | 1
| b | 2
SELECT DISTINCT unnest(tags) FROM post ORDER BY 1 DESC LIMIT 2;
: unnest text
| NULL
| b
SELECT count(*), generate_series(1, 2) FROM post;
: count bigint | generate_series integer
| 4 | 1
| 4 | 2
SELECT id FROM post WHERE id IN (SELECT unnest(ARRAY[1, 1, 9]));
: id integer
| 1
SELECT id FROM post WHERE unnest(tags) = 'a';
! 0A000
SELECT CASE WHEN true THEN unnest(tags) END FROM post;
! 0A000

SELECT (keys).x, (s.keys).n, m FROM (SELECT information_schema._pg_expandarray('5 7'::int2vector) AS keys, (information_schema._pg_expandarray(ARRAY['a', 'b'])).x AS m) s ORDER BY 1;
: x smallint | n integer | m text
| 5 | 1 | a
| 7 | 2 | b
SELECT (pair).f1 + 1, (pair).f2 FROM (VALUES (1), (2)) v (n) LEFT JOIN (SELECT ROW(1, 'a'::text) AS pair) s ON n = 1 ORDER BY n;
: ?column? integer | f2 text
| 2 | a
| NULL | NULL
SELECT (pair).f3 FROM (SELECT ROW(1, 2) AS pair) s;
! 42703
SELECT word, catcode::text, catdesc FROM pg_get_keywords() WHERE word = 'select';
: word text | catcode text | catdesc text
| select | R | reserved
