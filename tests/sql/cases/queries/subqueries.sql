CREATE TABLE dept (id int PRIMARY KEY, name text);
= CREATE TABLE
CREATE TABLE emp (id int PRIMARY KEY, dept int, pay int);
= CREATE TABLE
INSERT INTO dept VALUES (1, 'ops'), (2, 'dev'), (3, 'empty');
= INSERT 0 3
INSERT INTO emp VALUES (1, 1, 10), (2, 1, 30), (3, 2, 20), (4, 2, NULL), (5, NULL, 20);
= INSERT 0 5

SELECT (SELECT pay FROM emp WHERE id = 9) AS none, (SELECT max(pay) FROM emp) AS one;
: none integer | one integer
| NULL | 30
SELECT (SELECT pay FROM emp);
! 21000
SELECT (SELECT pay FROM emp WHERE dept = d.id) FROM dept d;
! 21000
-- Only a subquery that is evaluated can have too many rows.
SELECT (SELECT pay FROM emp WHERE dept = d.id) FROM dept d WHERE id = 3;
: pay integer
| NULL
SELECT (SELECT pay FROM emp) FROM dept WHERE id = 9;
: pay integer
SELECT CASE WHEN id = 3 THEN (SELECT pay FROM emp WHERE dept = d.id) ELSE 0 END FROM dept d;
: case integer
| 0
| 0
| NULL
-- An aggregate over no rows has a row; with GROUP BY it has none.
SELECT id, (SELECT count(*) FROM emp WHERE dept = d.id), (SELECT sum(pay) FROM emp WHERE dept = d.id) FROM dept d;
: id integer | count bigint | sum bigint
| 1 | 2 | 40
| 2 | 2 | 20
| 3 | 0 | NULL
SELECT id FROM dept d WHERE (SELECT count(*) FROM emp WHERE dept = d.id) = 0;
: id integer
| 3
SELECT id, (SELECT count(*) FROM emp WHERE dept = d.id GROUP BY dept) FROM dept d;
: id integer | count bigint
| 1 | 2
| 2 | 2
| 3 | NULL
SELECT id, (SELECT coalesce(max(pay), 0) + d.id AS n FROM emp WHERE dept = d.id) FROM dept d;
: id integer | n integer
| 1 | 31
| 2 | 22
| 3 | 3
SELECT id, (SELECT count(*) FROM emp WHERE dept = d.id HAVING count(*) < 2) FROM dept d;
: id integer | count bigint
| 1 | NULL
| 2 | NULL
| 3 | 0
SELECT id, (SELECT pay FROM emp WHERE dept = d.id ORDER BY pay DESC LIMIT 1) FROM dept d;
: id integer | pay integer
| 1 | 30
| 2 | NULL
| 3 | NULL
SELECT id FROM emp e WHERE pay > (SELECT avg(pay) FROM emp WHERE dept = e.dept);
: id integer
| 2
SELECT id, (SELECT count(*) FROM emp WHERE pay < e.pay) FROM emp e;
: id integer | count bigint
| 1 | 0
| 2 | 3
| 3 | 1
| 4 | 0
| 5 | 1

SELECT id FROM dept d WHERE EXISTS (SELECT 1 FROM emp WHERE dept = d.id);
: id integer
| 1
| 2
SELECT id FROM dept d WHERE NOT EXISTS (SELECT * FROM emp WHERE dept = d.id AND pay > 20);
: id integer
| 2
| 3
SELECT id FROM dept d WHERE NOT EXISTS (SELECT FROM emp WHERE d.id = 1);
: id integer
| 2
| 3
SELECT id FROM dept d WHERE EXISTS (SELECT max(pay) FROM emp WHERE dept = d.id);
: id integer
| 1
| 2
| 3
SELECT id FROM dept d WHERE EXISTS (SELECT FROM emp WHERE dept = d.id LIMIT 0);
: id integer
SELECT id FROM dept d WHERE EXISTS (SELECT FROM emp WHERE dept >= d.id OFFSET 2);
: id integer
| 1
SELECT id FROM dept d WHERE id = 3 OR EXISTS (SELECT FROM emp WHERE dept = d.id AND pay IS NULL);
: id integer
| 2
| 3
SELECT EXISTS (SELECT NULL), EXISTS (SELECT 1 / (pay - pay) FROM emp);
: exists boolean | exists boolean
| t | t

SELECT id FROM dept WHERE id IN (SELECT dept FROM emp);
: id integer
| 1
| 2
SELECT id FROM dept WHERE id NOT IN (SELECT dept FROM emp);
: id integer
SELECT id FROM dept WHERE id NOT IN (SELECT dept FROM emp WHERE dept IS NOT NULL);
: id integer
| 3
SELECT id FROM emp WHERE dept NOT IN (SELECT id FROM dept WHERE id > 1);
: id integer
| 1
| 2
SELECT id FROM emp WHERE dept NOT IN (SELECT id FROM dept WHERE id > 9);
: id integer
| 1
| 2
| 3
| 4
| 5
SELECT id, id IN (SELECT dept FROM emp) AS found FROM dept;
: id integer | found boolean
| 1 | t
| 2 | t
| 3 | NULL
SELECT id, 10 NOT IN (SELECT pay FROM emp WHERE dept = d.id) AS absent FROM dept d;
: id integer | absent boolean
| 1 | f
| 2 | NULL
| 3 | t
SELECT id FROM dept d WHERE 10 NOT IN (SELECT pay FROM emp WHERE dept = d.id);
: id integer
| 3
SELECT id FROM dept WHERE (id IN (SELECT dept FROM emp)) IS NULL;
: id integer
| 3
SELECT id FROM emp WHERE (dept, pay) IN (SELECT dept, max(pay) FROM emp GROUP BY dept);
: id integer
| 2
| 3
SELECT id FROM emp WHERE (dept, pay) NOT IN (SELECT 1, NULL::int);
: id integer
| 3
| 4
SELECT id FROM emp WHERE (dept, pay) = (SELECT 2, 20);
: id integer
| 3
SELECT id FROM emp WHERE id IN (SELECT id FROM emp ORDER BY id DESC LIMIT 2);
: id integer
| 4
| 5
SELECT id FROM dept WHERE id IN (VALUES (1.0), (2.5));
: id integer
| 1
SELECT id, 25 > ALL (SELECT pay FROM emp WHERE dept = d.id) AS every,
  15 > ANY (SELECT pay FROM emp WHERE dept = d.id) AS some FROM dept d;
: id integer | every boolean | some boolean
| 1 | f | t
| 2 | NULL | NULL
| 3 | t | f
SELECT id FROM emp WHERE pay <> SOME (SELECT 20);
: id integer
| 1
| 2
SELECT id FROM dept WHERE name LIKE ANY (SELECT 'o%' UNION SELECT '%v');
: id integer
| 1
| 2
SELECT id, ARRAY(SELECT pay FROM emp WHERE dept = d.id ORDER BY pay DESC) FROM dept d;
: id integer | array integer[]
| 1 | {30,10}
| 2 | {NULL,20}
| 3 | {}

-- A name belongs to the innermost query that has it.
SELECT count(*) FROM dept WHERE name IN (SELECT name FROM emp);
: count bigint
| 3
SELECT count(*) FROM dept WHERE EXISTS (SELECT FROM emp WHERE dept = id AND id = 2);
: count bigint
| 0
SELECT id FROM dept d WHERE EXISTS (SELECT FROM emp e WHERE e.dept = d.id
  AND EXISTS (SELECT FROM emp WHERE pay = e.pay AND dept IS DISTINCT FROM d.id));
: id integer
| 2
SELECT id, (SELECT sum(n) FROM (SELECT pay * d.id AS n FROM emp) s) FROM dept d;
: id integer | sum bigint
| 1 | 80
| 2 | 160
| 3 | 240
SELECT dept, (SELECT name FROM dept WHERE id = e.dept), count(*) FROM emp e GROUP BY dept;
: dept integer | name text | count bigint
| NULL | NULL | 1
| 2 | dev | 2
| 1 | ops | 2
SELECT sum((SELECT length(name) FROM dept WHERE id = e.dept)) FROM emp e;
: sum bigint
| 12
SELECT d.id, e.id FROM dept d LEFT JOIN emp e ON e.id = (SELECT min(id) FROM emp WHERE dept = d.id);
: id integer | id integer
| 1 | 1
| 2 | 3
| 3 | NULL
SELECT id FROM dept d ORDER BY (SELECT sum(pay) FROM emp WHERE dept = d.id) LIMIT (SELECT 2);
: id integer
| 2
| 1
-- A filter must not move below LIMIT.
SELECT id FROM (SELECT id FROM emp ORDER BY id LIMIT 3) s WHERE id > 1;
: id integer
| 2
| 3
