CREATE TABLE a (id int PRIMARY KEY, t varchar(99), b text, FULLTEXT (t, b), KEY k (t)) CHARSET utf8mb4;

INSERT INTO a VALUES (1, 'red fox', 'quick brown fox jumps over the dog'), (2, 'dog', 'lazy dogs sleep; dog dog'),
  (3, 'Café', 'don''t stop foo_bar e-mail 1234'), (4, 'brown', NULL), (5, 'foxes', 'the quick, brown bear and a fox'),
  (6, 'none', 'quick is brown'), (7, 'x', 'about theory'), (8, NULL, NULL);

ANALYZE TABLE a;

SHOW CREATE TABLE a;

SELECT index_name, column_name, collation, index_type FROM information_schema.statistics WHERE table_schema = database();

SELECT id, round(MATCH (t, b) AGAINST ('fox'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox');

SELECT id, round(MATCH (t, b) AGAINST ('fox fox'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox fox');

SELECT id, round(MATCH (t, b) AGAINST ('+fox -dog'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox -dog');

SELECT id, round(MATCH (t, b) AGAINST ('CAFE foo_bar 1234'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('CAFE foo_bar 1234');

SELECT id, round(MATCH (t, b) AGAINST ('"quick brown" dog'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"quick brown" dog');

SELECT id, round(MATCH (t, b) AGAINST ('the'), 5) r FROM a WHERE MATCH (t, b) AGAINST ('the');

SELECT id, round(MATCH (t, b) AGAINST ('fox*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox*' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+fox -bear' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox -bear' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+fox dog' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox dog' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('-fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('-fox' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('>fox dog' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('>fox dog' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('<fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('<fox' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('fox ~dog' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('fox ~dog' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('~dog fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('~dog fox' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+fox +the' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox +the' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+the*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+the*' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+d*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+d*' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('"fox quick"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"fox quick"' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('"quick is brown"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"quick is brown"' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('"the lazy"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"the lazy"' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('"jumps the"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"jumps the"' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('"quick fox" @2' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"quick fox" @2' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+fox +(>bear <dog)' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox +(>bear <dog)' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('brown -"quick brown"' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('brown -"quick brown"' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('+fox.bear' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('+fox.bear' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('++fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('++fox' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('a@b' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('a@b' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('*' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('*' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('(fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('(fox' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('"fox' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('"fox' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('' IN BOOLEAN MODE);

SELECT id, round(MATCH (t, b) AGAINST ('dog (+fox +bear)' IN BOOLEAN MODE), 5) r FROM a WHERE MATCH (t, b) AGAINST ('dog (+fox +bear)' IN BOOLEAN MODE);

SELECT id, MATCH (b, t) AGAINST (concat('d', 'og') IN NATURAL LANGUAGE MODE) r, MATCH (t, b) AGAINST (NULL) n FROM a;

SELECT id FROM a WHERE MATCH (t, b) AGAINST ('dog') LIMIT 1;

SELECT id FROM a WHERE MATCH (t, b) AGAINST ('dog') > 0.5 OR NOT MATCH (t, b) AGAINST ('brown dog');

SELECT y.id FROM a x, a y WHERE x.id = y.id + 1 AND MATCH (x.t, x.b) AGAINST ('+brown' IN BOOLEAN MODE) ORDER BY MATCH (x.t, x.b) AGAINST ('fox') DESC, 1;

SELECT id FROM a WHERE MATCH (t) AGAINST ('dog');

SELECT id FROM a WHERE MATCH (t, b) AGAINST (t);

ALTER TABLE a ADD FULLTEXT (id);

ALTER TABLE a ADD FULLTEXT (t DESC);

CREATE FULLTEXT INDEX body ON a (b(10));

ALTER TABLE a RENAME COLUMN b TO c, ADD n int FIRST;

UPDATE a SET c = 'new words' WHERE MATCH (c) AGAINST ('bear');

DELETE FROM a WHERE MATCH (c) AGAINST ('jumps');

CREATE VIEW v AS SELECT id FROM a WHERE MATCH (c) AGAINST ('words fox' IN BOOLEAN MODE);

SELECT * FROM v;

ALTER TABLE a DROP INDEX body, DROP COLUMN t;

CREATE TABLE copy LIKE a;

SHOW CREATE TABLE copy;

CREATE TABLE exact (t char(20) COLLATE utf8mb4_bin, l mediumtext CHARSET latin1, FULLTEXT KEY (t), FULLTEXT INDEX (l));

INSERT INTO exact VALUES ('Word', 'Étude'), ('word', 'other');

SELECT t FROM exact WHERE MATCH (t) AGAINST ('word');

SELECT t FROM exact WHERE MATCH (l) AGAINST ('etu*' IN BOOLEAN MODE);

