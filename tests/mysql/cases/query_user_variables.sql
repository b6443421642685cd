CREATE TABLE t (id int PRIMARY KEY, g varchar(9), n int, price decimal(8,2), day date);
= 0

INSERT INTO t VALUES (1, 'b', 30, 1.50, '2020-01-01'), (2, 'a', 10, 2.25, '2020-01-03'), (3, 'b', 20, 3.00, '2020-01-07'), (4, 'a', 40, 0.10, NULL);
= 4

SELECT @a := 1, @a + 1, @b := @c := 'x', 2 * @d := 3 + 4, (@e := NULL) IS NULL, @f := 1 < 2;
: @a := 1 integer | @a + 1 double | @b := @c := 'x' text | 2 * @d := 3 + 4 integer | (@e := NULL) IS NULL integer | @f := 1 < 2 integer
| 1 | 2 | x | 14 | 1 | 1

SELECT @a, @b, @c, @d, @f;
: @a integer | @b text | @c text | @d integer | @f integer
| 1 | x | x | 7 | 1

SET @r = 0;
= 0

SELECT id, @r := @r + 1 AS r FROM t ORDER BY n;
: id integer | r integer
| 2 | 1
| 3 | 2
| 1 | 3
| 4 | 4

SELECT id, @r := @r + 1 AS r FROM t ORDER BY n LIMIT 2;
: id integer | r integer
| 2 | 5
| 3 | 6

SELECT id, @r := @r + 1 AS r FROM t ORDER BY n LIMIT 1, 2;
: id integer | r integer
| 3 | 7
| 1 | 8

SELECT @r;
: @r integer
| 8

SELECT id, @new := @new + 1 AS r FROM t, (SELECT @new := 0) init ORDER BY n;
: id integer | r double
| 2 | 1
| 3 | 2
| 1 | 3
| 4 | 4

SELECT id, @new := @new + 1 AS r FROM t, (SELECT @new := 0) init ORDER BY n;
: id integer | r double
| 2 | 1
| 3 | 2
| 1 | 3
| 4 | 4

SELECT id, @new := @new + 1 AS r FROM (SELECT @new := 0) init JOIN t ORDER BY id DESC;
: id integer | r double
| 4 | 1
| 3 | 2
| 2 | 3
| 1 | 4

SELECT id FROM t, (SELECT @new := 0) init WHERE (@new := @new + 1) % 2 = 0;
: id integer
| 2
| 4

SELECT id FROM t, (SELECT @new := 3) init WHERE id = @new;
: id integer
| 3

SELECT id, r FROM (SELECT id, @k := IF(@g = g, @k + 1, 1) AS r, @g := g FROM t, (SELECT @k := 0, @g := '') init ORDER BY g, n) ranked WHERE r = 1;
: id integer | r double
| 2 | 1
| 3 | 1

SELECT id, @r := @r + 1 AS r FROM (SELECT id FROM t ORDER BY n DESC LIMIT 9) sorted, (SELECT @r := 0) init;
: id integer | r integer
| 4 | 1
| 1 | 2
| 3 | 3
| 2 | 4

SELECT g, @r := @r + 1 AS r FROM (SELECT g, sum(n * id) s FROM t GROUP BY g ORDER BY s DESC) sorted, (SELECT @r := 0) init;
: g text | r integer
| a | 1
| b | 2

SELECT r FROM (SELECT id, @r := @r + 1 AS r FROM t, (SELECT @r := 0) init ORDER BY n) ranked WHERE id = 1;
: r integer
| 3

SELECT t.id, r FROM t JOIN (SELECT id, @r := @r + 1 AS r FROM t, (SELECT @r := 0) init ORDER BY n) ranked USING (id) WHERE t.id > 2;
: id integer | r integer
| 3 | 2
| 4 | 4

SELECT max(r) FROM (SELECT @r := @r + 1 AS r FROM t, (SELECT @r := 0) init) numbered;
: max(r) integer
| 4

SELECT id, r FROM (SELECT id, @r := @r + 1 AS r FROM t, (SELECT @r := 0) init) numbered ORDER BY id DESC LIMIT 1;
: id integer | r integer
| 4 | 4

SELECT id, @r := @r + 1 AS r FROM (SELECT id FROM t ORDER BY n DESC) sorted, (SELECT @r := 0) init;
: id integer | r integer
| 4 | 1
| 1 | 2
| 3 | 3
| 2 | 4

SELECT id, CASE WHEN @g = g THEN @k WHEN (@g := g) <> '' THEN @k := @k + 1 END AS r FROM t, (SELECT @k := 0, @g := '') init ORDER BY g, id;
: id integer | r double
| 2 | 1
| 4 | 1
| 1 | 2
| 3 | 2

SELECT id, (SELECT @r := @r + 1) AS r FROM t, (SELECT @r := 0) init;
: id integer | r integer
| 1 | 1
| 2 | 2
| 3 | 3
| 4 | 4

SELECT id, (SELECT n FROM t x WHERE x.id = @r) AS n, @r := id AS r FROM t, (SELECT @r := 0) init;
: id integer | n integer | r integer
| 1 | NULL | 1
| 2 | 30 | 2
| 3 | 10 | 3
| 4 | 20 | 4

SELECT id FROM t, (SELECT @path := '1') init WHERE find_in_set(id - 1, @path) AND length(@path := concat(@path, ',', id));
: id integer
| 2
| 3
| 4

SELECT id FROM t, (SELECT @r := 0) init WHERE (@r := @r + 1) IN (2, 3);
: id integer
| 2
| 3

SELECT id FROM t, (SELECT @r := 0) init WHERE (@r := @r + 1) BETWEEN 2 AND 3;
: id integer
| 2
| 3

SELECT DATE '2020-01-01' + INTERVAL (@r := @r + 1) DAY AS day FROM t, (SELECT @r := 0) init;
: day date
| 2020-01-02
| 2020-01-03
| 2020-01-04
| 2020-01-05

SET @r = 0;
= 0

SELECT id, (SELECT r FROM (SELECT id, @r := @r + 1 AS r FROM t ORDER BY n) ranked WHERE ranked.id = t.id) AS r FROM t;
: id integer | r integer
| 1 | 3
| 2 | 1
| 3 | 2
| 4 | 4

SELECT @up AS child, (SELECT @up := id - 1 FROM t WHERE id = @up LIMIT 1) AS parent FROM (SELECT @up := 4) init, t;
: child text | parent integer
| 4 | 3
| 3 | 2
| 2 | 1
| 1 | 0

SET @r = 0;
= 0

SELECT id FROM t WHERE id IN (SELECT r FROM (SELECT @r := @r + 2 AS r FROM t) numbered);
: id integer
| 2
| 4

SELECT r FROM (SELECT @r := @r + 1 AS r FROM t) numbered, (SELECT @r := 0) init;
: r integer
| 1
| 2
| 3
| 4

SET @total = 0;
= 0

SELECT id, @total := @total + price AS total FROM t ORDER BY id;
: id integer | total decimal
| 1 | 1.50
| 2 | 3.75
| 3 | 6.75
| 4 | 6.85

SET @total = 0.0;
= 0

SELECT id, round(@total := @total + price, 2) AS total FROM t ORDER BY id;
: id integer | total decimal
| 1 | 1.50
| 2 | 3.75
| 3 | 6.75
| 4 | 6.85

SELECT id, datediff(day, @day) AS gap, @day := day AS day FROM t ORDER BY id;
: id integer | gap integer | day text
| 1 | NULL | 2020-01-01
| 2 | 2 | 2020-01-03
| 3 | 4 | 2020-01-07
| 4 | NULL | NULL

SELECT @most := max(n), @rows := count(*) FROM t;
: @most := max(n) integer | @rows := count(*) integer
| 40 | 4

SELECT @most, @rows;
: @most integer | @rows integer
| 40 | 4

SET @r = 0;
= 0

SELECT id, @r := @r + 1 AS r FROM t ORDER BY r DESC;
: id integer | r integer
| 4 | 4
| 3 | 3
| 2 | 2
| 1 | 1

SET @r = 0;
= 0

SELECT id, @r := @r + 1 AS r FROM t HAVING r > 2;
: id integer | r integer
| 3 | 4
| 4 | 6

SET @r = 0;
= 0

UPDATE t SET n = (@r := @r + 1) ORDER BY price;
= 4

SELECT id, n, @r FROM t;
: id integer | n integer | @r integer
| 1 | 2 | 4
| 2 | 3 | 4
| 3 | 4 | 4
| 4 | 1 | 4

UPDATE t, (SELECT @r := 10) init SET n = @r := @r + 1;
= 4

UPDATE t SET n = (@old := n) + 5, price = @old WHERE id = 2;
= 1

SET @ids = '';
= 0

UPDATE t SET n = n + 1 WHERE g = 'a' AND (@ids := concat(@ids, id)) IS NOT NULL;
= 2

SELECT id, n, price, @r, @ids FROM t;
: id integer | n integer | price decimal | @r integer | @ids text
| 1 | 11 | 1.50 | 14 | 24
| 2 | 18 | 12.00 | 14 | 24
| 3 | 13 | 3.00 | 14 | 24
| 4 | 15 | 0.10 | 14 | 24

CREATE TABLE u (a int, b int);
= 0

INSERT INTO u VALUES (@r := 1, @r + 1), (@r := @r + 5, @r);
= 2

INSERT INTO u SELECT id, @r := @r + 1 FROM t ORDER BY id;
= 4

SELECT * FROM u;
: a integer | b integer
| 1 | 2
| 6 | 6
| 1 | 7
| 2 | 8
| 3 | 9
| 4 | 10

SET @x = @y := 5;
= 0

DO @z := @x + @y;
= 0

SELECT @z;
: @z integer
| 10

SELECT id := 1 FROM t;
! 1064

SELECT @@sql_mode := '';
! 1064

CREATE FUNCTION bump() RETURNS int DETERMINISTIC RETURN @r := @r + 1;
= 0

SET @r = 0;
= 0

SELECT @r, bump(), @r FROM t;
: @r integer | bump() integer | @r integer
| 0 | 1 | 1
| 1 | 2 | 2
| 2 | 3 | 3
| 3 | 4 | 4

CREATE TRIGGER counting BEFORE INSERT ON u FOR EACH ROW SET @r = @r + 1;
= 0

DELETE FROM u;
= 6

INSERT INTO u VALUES (1, @r), (2, @r);
= 2

INSERT INTO u SELECT id + 2, @r FROM t;
= 4

SELECT * FROM u;
: a integer | b integer
| 1 | 4
| 2 | 5
| 3 | 6
| 4 | 7
| 5 | 8
| 6 | 9

CREATE TRIGGER changing AFTER UPDATE ON u FOR EACH ROW SET @r = @r + 1;
= 0

UPDATE u SET b = @r;
= 6

SELECT * FROM u;
: a integer | b integer
| 1 | 10
| 2 | 11
| 3 | 12
| 4 | 13
| 5 | 14
| 6 | 15

SET @r = 1;
= 0

SELECT id, bump() FROM t WHERE id <= @r;
: id integer | bump() integer
| 1 | 2

SET @r = 1;
= 0

SELECT id, bump() FROM t WHERE id + 0 <= @r;
: id integer | bump() integer
| 1 | 2
