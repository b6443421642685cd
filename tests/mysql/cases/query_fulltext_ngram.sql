CREATE TABLE n (id int PRIMARY KEY, t text, FULLTEXT k (t) WITH PARSER ngram COMMENT 'x') CHARSET utf8mb4;
= 0

INSERT INTO n VALUES (1, 'hello world'), (2, '数据库管理'), (3, '管理,数据。库'), (4, 'he el lo'), (5, 'e-mx x_y c'),
  (6, 'bread'), (7, 'BRAKE to'), (8, 'held ell'), (9, 'red'), (10, 'más'), (11, 'rebar'), (12, NULL);
= 12

ANALYZE TABLE n;
: Table text | Op text | Msg_type text | Msg_text text
| cases.n | analyze | status | OK

SHOW CREATE TABLE n;
: Table text | Create Table text
| n | "CREATE TABLE `n` (\n  `id` int NOT NULL,\n  `t` text,\n  PRIMARY KEY (`id`),\n  FULLTEXT KEY `k` (`t`) COMMENT 'x' /*!50100 WITH PARSER `ngram` */ \n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"

SELECT id, round(MATCH (t) AGAINST ('hello'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('hello');
: id integer | r double
| 1 | 1.936
| 8 | 1.693
| 4 | 1.33

SELECT id, round(MATCH (t) AGAINST ('h*'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('h*');
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('"hello world"'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('"hello world"');
: id integer | r double
| 1 | 4.871
| 8 | 2.298
| 4 | 1.33

SELECT id, round(MATCH (t) AGAINST ('数据库'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('数据库');
: id integer | r double
| 2 | 1.77
| 3 | 0.606

SELECT id, round(MATCH (t) AGAINST ('据。'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('据。');
: id integer | r double
| 3 | 1.165

SELECT id, round(MATCH (t) AGAINST ('理,'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('理,');
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('x_'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('x_');
: id integer | r double
| 5 | 1.165

SELECT id, round(MATCH (t) AGAINST ('bread'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('bread');
: id integer | r double
| 6 | 0.968
| 7 | 0.606
| 9 | 0.362
| 11 | 0.362

SELECT id, round(MATCH (t) AGAINST ('RA to'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('RA to');
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('más'), 3) AS r FROM n WHERE MATCH (t) AGAINST ('más');
: id integer | r double
| 10 | 2.329

SELECT id, round(MATCH (t) AGAINST ('hello' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('hello' IN BOOLEAN MODE);
: id integer | r double
| 1 | 1.936

SELECT id, round(MATCH (t) AGAINST ('hel*' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('hel*' IN BOOLEAN MODE);
: id integer | r double
| 8 | 1.087
| 1 | 0.725
| 4 | 0.725

SELECT id, round(MATCH (t) AGAINST ('h*' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('h*' IN BOOLEAN MODE);
: id integer | r double
| 1 | 0.362
| 4 | 0.362
| 8 | 0.362

SELECT id, round(MATCH (t) AGAINST ('h' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('h' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('c*' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('c*' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('"hello world"' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('"hello world"' IN BOOLEAN MODE);
: id integer | r double
| 1 | 4.871

SELECT id, round(MATCH (t) AGAINST ('"he el"' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('"he el"' IN BOOLEAN MODE);
: id integer | r double
| 8 | 1.087
| 1 | 0.725
| 4 | 0.725

SELECT id, round(MATCH (t) AGAINST ('"hello w"' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('"hello w"' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('数据库' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('数据库' IN BOOLEAN MODE);
: id integer | r double
| 2 | 1.77

SELECT id, round(MATCH (t) AGAINST ('据。' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('据。' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('bread' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('bread' IN BOOLEAN MODE);
: id integer | r double
| 6 | 0.968

SELECT id, round(MATCH (t) AGAINST ('breed' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('breed' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('rea' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('rea' IN BOOLEAN MODE);
: id integer | r double
| 6 | 0.362

SELECT id, round(MATCH (t) AGAINST ('+hel -wor' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('+hel -wor' IN BOOLEAN MODE);
: id integer | r double
| 8 | 1.087
| 4 | 0.725

SELECT id, round(MATCH (t) AGAINST ('+hel +a' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('+hel +a' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('+bra*' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('+bra*' IN BOOLEAN MODE);
: id integer | r double
| 7 | 0.606

SELECT id, round(MATCH (t) AGAINST ('ahel' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('ahel' IN BOOLEAN MODE);
: id integer | r double
| 8 | 1.087
| 1 | 0.725
| 4 | 0.725

SELECT id, round(MATCH (t) AGAINST ('hela' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('hela' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t) AGAINST ('hel-wor' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('hel-wor' IN BOOLEAN MODE);
: id integer | r double
| 1 | 1.89
| 8 | 1.087
| 4 | 0.725

SELECT id, round(MATCH (t) AGAINST ('+(red bread) -(ed)' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('+(red bread) -(ed)' IN BOOLEAN MODE);
: id integer | r double
| 6 | 0.696

SELECT id, round(MATCH (t) AGAINST ('+-red re' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('+-red re' IN BOOLEAN MODE);
: id integer | r double
| 6 | 0.091
| 11 | 0.091

SELECT id, round(MATCH (t) AGAINST ('red @' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('red @' IN BOOLEAN MODE);
: id integer | r double
| 9 | 1.527

SELECT id, round(MATCH (t) AGAINST ('>red <bread' IN BOOLEAN MODE), 3) AS r FROM n WHERE MATCH (t) AGAINST ('>red <bread' IN BOOLEAN MODE);
: id integer | r double
| 9 | 2.255
| 6 | -0.304

ALTER TABLE n DROP KEY k;
= 0

CREATE FULLTEXT INDEX k ON n (t) /*!50100 WITH PARSER `ngram` */;
= 0

UPDATE n SET t = 'yellow' WHERE id = 9;
= 1

SELECT id FROM n WHERE MATCH (t) AGAINST ('llo' IN BOOLEAN MODE);
: id integer
| 1
| 9

ALTER TABLE n DROP KEY k;
= 0

ALTER TABLE n ADD FULLTEXT k (t);
= 0

SELECT id FROM n WHERE MATCH (t) AGAINST ('yellow');
: id integer
| 9

CREATE TABLE x (t text, FULLTEXT (t) WITH PARSER other);
! 1128

CREATE TABLE x (t char(3), KEY (t) WITH PARSER ngram);
! 1064
