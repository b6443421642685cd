CREATE TABLE a (id int PRIMARY KEY, t varchar(99), b text, FULLTEXT (t, b), KEY k (t)) CHARSET utf8mb4;
= 0

INSERT INTO a VALUES (1, 'red fox', 'quick brown fox jumps over the dog'), (2, 'dog', 'lazy dogs sleep; dog dog'),
  (3, 'Café', 'don''t stop foo_bar e-mail 1234'), (4, 'brown', NULL), (5, 'foxes', 'the quick, brown bear and a fox'),
  (6, 'none', 'quick is brown'), (7, 'x', 'about theory'), (8, NULL, NULL);
= 8

ANALYZE TABLE a;
: Table text | Op text | Msg_type text | Msg_text text
| cases.a | analyze | status | OK

SHOW CREATE TABLE a;
: Table text | Create Table text
| a | "CREATE TABLE `a` (\n  `id` int NOT NULL,\n  `t` varchar(99) DEFAULT NULL,\n  `b` text,\n  PRIMARY KEY (`id`),\n  KEY `k` (`t`),\n  FULLTEXT KEY `t` (`t`,`b`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"

SELECT index_name, column_name, collation, index_type FROM information_schema.statistics WHERE table_schema = database();
: INDEX_NAME text | COLUMN_NAME text | COLLATION text | INDEX_TYPE text
| PRIMARY | id | A | BTREE
| k | t | A | BTREE
| t | t | NULL | FULLTEXT
| t | b | NULL | FULLTEXT

SELECT id, round(MATCH (t, b) AGAINST ('fox'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox');
: id integer | r double
| 1 | 0.72495
| 5 | 0.36248

SELECT id, round(MATCH (t, b) AGAINST ('fox fox'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox fox');
: id integer | r double
| 1 | 0.18124
| 5 | 0.09062

SELECT id, round(MATCH (t, b) AGAINST ('+fox -dog'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox -dog');
: id integer | r double
| 1 | 1.08743
| 2 | 1.08743
| 5 | 0.36248

SELECT id, round(MATCH (t, b) AGAINST ('CAFE foo_bar 1234'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('CAFE foo_bar 1234');
: id integer | r double
| 3 | 2.44671

SELECT id, round(MATCH (t, b) AGAINST ('"quick brown" dog'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"quick brown" dog');
: id integer | r double
| 2 | 1.08743
| 1 | 0.63454
| 5 | 0.27207

SELECT id, round(MATCH (t, b) AGAINST ('the'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('the');
: id integer | r double

SELECT id, round(MATCH (t, b) AGAINST ('fox*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox*' IN BOOLEAN MODE);
: id integer | r double
| 1 | 0.3629
| 5 | 0.18145

SELECT id, round(MATCH (t, b) AGAINST ('+fox -bear' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox -bear' IN BOOLEAN MODE);
: id integer | r double
| 1 | 0.72495

SELECT id, round(MATCH (t, b) AGAINST ('+fox dog' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox dog' IN BOOLEAN MODE);
: id integer | r double
| 1 | 1.08743
| 5 | 0.36248

SELECT id, round(MATCH (t, b) AGAINST ('-fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('-fox' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t, b) AGAINST ('>fox dog' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('>fox dog' IN BOOLEAN MODE);
: id integer | r double
| 1 | 2.08743
| 5 | 1.36248
| 2 | 1.08743

SELECT id, round(MATCH (t, b) AGAINST ('<fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('<fox' IN BOOLEAN MODE);
: id integer | r double
| 1 | -0.27505
| 5 | -0.63752

SELECT id, round(MATCH (t, b) AGAINST ('fox ~dog' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox ~dog' IN BOOLEAN MODE);
: id integer | r double
| 5 | 0.36248
| 1 | 0.08743

SELECT id, round(MATCH (t, b) AGAINST ('~dog fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('~dog fox' IN BOOLEAN MODE);
: id integer | r double
| 1 | 0.72495
| 5 | 0.36248

SELECT id, round(MATCH (t, b) AGAINST ('+fox +the' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox +the' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t, b) AGAINST ('+the*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+the*' IN BOOLEAN MODE);
: id integer | r double
| 7 | 0.81557

SELECT id, round(MATCH (t, b) AGAINST ('+d*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+d*' IN BOOLEAN MODE);
: id integer | r double
| 2 | 0.27186
| 1 | 0.09062
| 3 | 0.09062

SELECT id, round(MATCH (t, b) AGAINST ('"fox quick"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"fox quick"' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t, b) AGAINST ('"quick is brown"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"quick is brown"' IN BOOLEAN MODE);
: id integer | r double
| 6 | 0.27207

SELECT id, round(MATCH (t, b) AGAINST ('"the lazy"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"the lazy"' IN BOOLEAN MODE);
: id integer | r double
| 2 | 0.81557

SELECT id, round(MATCH (t, b) AGAINST ('"jumps the"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"jumps the"' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t, b) AGAINST ('"quick fox" @2' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"quick fox" @2' IN BOOLEAN MODE);
: id integer | r double
| 1 | 0.9064

SELECT id, round(MATCH (t, b) AGAINST ('+fox +(>bear <dog)' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox +(>bear <dog)' IN BOOLEAN MODE);
: id integer | r double
| 5 | 2.17805
| 1 | 0.08743

SELECT id, round(MATCH (t, b) AGAINST ('brown -"quick brown"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('brown -"quick brown"' IN BOOLEAN MODE);
: id integer | r double
| 4 | 0
| 6 | 0

SELECT id, round(MATCH (t, b) AGAINST ('+fox.bear' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox.bear' IN BOOLEAN MODE);
: id integer | r double
| 5 | 1.17805

SELECT id, round(MATCH (t, b) AGAINST ('++fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('++fox' IN BOOLEAN MODE);
! 1064

SELECT id, round(MATCH (t, b) AGAINST ('a@b' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('a@b' IN BOOLEAN MODE);
! 1064

SELECT id, round(MATCH (t, b) AGAINST ('*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('*' IN BOOLEAN MODE);
! 1064

SELECT id, round(MATCH (t, b) AGAINST ('(fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('(fox' IN BOOLEAN MODE);
! 1064

SELECT id, round(MATCH (t, b) AGAINST ('"fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"fox' IN BOOLEAN MODE);
: id integer | r double
| 1 | 0.72495
| 5 | 0.36248

SELECT id, round(MATCH (t, b) AGAINST ('' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('' IN BOOLEAN MODE);
: id integer | r double

SELECT id, round(MATCH (t, b) AGAINST ('dog (+fox +bear)' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('dog (+fox +bear)' IN BOOLEAN MODE);
: id integer | r double
| 5 | 1.17805
| 2 | 1.08743
| 1 | 0.36248

SELECT id, MATCH (b, t) AGAINST (concat('d', 'og') IN NATURAL LANGUAGE MODE) r, MATCH (t, b) AGAINST (NULL) n FROM a;
: id integer | r double | n double
| 1 | 0.3624762296676636 | 0
| 2 | 1.0874286890029907 | 0
| 3 | 0 | 0
| 4 | 0 | 0
| 5 | 0 | 0
| 6 | 0 | 0
| 7 | 0 | 0
| 8 | 0 | 0

SELECT id FROM a WHERE MATCH (t, b) AGAINST ('dog') LIMIT 1;
: id integer
| 2

SELECT id FROM a WHERE MATCH (t, b) AGAINST ('dog') > 0.5 OR NOT MATCH (t, b) AGAINST ('brown dog');
: id integer
| 2
| 3
| 7
| 8

SELECT y.id FROM a x, a y WHERE x.id = y.id + 1 AND MATCH (x.t, x.b) AGAINST ('+brown' IN BOOLEAN MODE) ORDER BY MATCH (x.t, x.b) AGAINST ('fox') DESC, 1;
: id integer
| 4
| 3
| 5

SELECT id FROM a WHERE MATCH (t) AGAINST ('dog');
! 1191

SELECT id FROM a WHERE MATCH (t, b) AGAINST (t);
! 1210

ALTER TABLE a ADD FULLTEXT (id);
! 1283

ALTER TABLE a ADD FULLTEXT (t DESC);
! 1221

CREATE FULLTEXT INDEX body ON a (b(10));
= 0

ALTER TABLE a RENAME COLUMN b TO c, ADD n int FIRST;
= 0

UPDATE a SET c = 'new words' WHERE MATCH (c) AGAINST ('bear');
= 1

DELETE FROM a WHERE MATCH (c) AGAINST ('jumps');
= 1

CREATE VIEW v AS SELECT id FROM a WHERE MATCH (c) AGAINST ('words fox' IN BOOLEAN MODE);
= 0

SELECT * FROM v;
: id integer
| 5

ALTER TABLE a DROP INDEX body, DROP COLUMN t;
= 0

CREATE TABLE copy LIKE a;
= 0

SHOW CREATE TABLE copy;
: Table text | Create Table text
| copy | "CREATE TABLE `copy` (\n  `n` int DEFAULT NULL,\n  `id` int NOT NULL,\n  `c` text,\n  PRIMARY KEY (`id`),\n  FULLTEXT KEY `t` (`c`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"

CREATE TABLE exact (t char(20) COLLATE utf8mb4_bin, l mediumtext CHARSET latin1, FULLTEXT KEY (t), FULLTEXT INDEX (l));
= 0

INSERT INTO exact VALUES ('Word', 'Étude'), ('word', 'other');
= 2

SELECT t FROM exact WHERE MATCH (t) AGAINST ('word');
: t text
| word

SELECT t FROM exact WHERE MATCH (l) AGAINST ('etu*' IN BOOLEAN MODE);
: t text
| Word
