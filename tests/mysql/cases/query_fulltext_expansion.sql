CREATE TABLE e (id int PRIMARY KEY, t text, FULLTEXT (t)) CHARSET utf8mb4;
= 0

INSERT INTO e VALUES (1, 'red fox fox'), (2, 'red dog'), (3, 'fox den'), (4, 'dog fox cat'), (5, 'cat'), (6, 'owl'), (7, NULL);
= 7

ANALYZE TABLE e;
: Table text | Op text | Msg_type text | Msg_text text
| cases.e | analyze | status | OK

SELECT id, round(MATCH (t) AGAINST ('red' WITH QUERY EXPANSION), 3) AS r FROM e;
: id integer | r double
| 1 | 0.567
| 2 | 0.592
| 3 | 0.135
| 4 | 0.431
| 5 | 0
| 6 | 0
| 7 | 0

SELECT id, round(MATCH (t) AGAINST ('"red fox"' WITH QUERY EXPANSION), 3) AS r FROM e;
: id integer | r double
| 1 | 0.567
| 2 | 0
| 3 | 0
| 4 | 0
| 5 | 0
| 6 | 0
| 7 | 0

SELECT id, round(MATCH (t) AGAINST ('red red' WITH QUERY EXPANSION), 3) AS r FROM e;
: id integer | r double
| 1 | 0.33
| 2 | 0.355
| 3 | 0.135
| 4 | 0.431
| 5 | 0
| 6 | 0
| 7 | 0

SELECT id, round(MATCH (t) AGAINST ('none' WITH QUERY EXPANSION), 3) AS r FROM e;
: id integer | r double
| 1 | 0
| 2 | 0
| 3 | 0
| 4 | 0
| 5 | 0
| 6 | 0
| 7 | 0

SELECT id FROM e WHERE MATCH (t) AGAINST ('red' IN NATURAL LANGUAGE MODE WITH QUERY EXPANSION) AND id > 2;
: id integer
| 4
| 3

SELECT id FROM e WHERE MATCH (t) AGAINST ('red' WITH QUERY EXPANSION) LIMIT 1;
: id integer
| 2

SELECT id FROM e WHERE MATCH (t) AGAINST ('red' IN BOOLEAN MODE WITH QUERY EXPANSION);
! 1064

DELETE FROM e WHERE MATCH (t) AGAINST ('den' WITH QUERY EXPANSION);
= 3
