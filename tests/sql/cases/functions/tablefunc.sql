SELECT * FROM crosstab('SELECT 1, 2, 3') AS t (a int, b int);
! 42883
SELECT normal_rand(1, 0, 1);
! 42883
CREATE EXTENSION tablefunc;
= CREATE EXTENSION
CREATE TABLE sales (id int PRIMARY KEY, shop text, town varchar(9), month int, amount numeric(6, 1));
= CREATE TABLE
INSERT INTO sales VALUES (1, 'a', 'Rome', 1, 10), (2, 'a', 'Oslo', 3, 30), (3, 'a', 'Oslo', 3, 31), (4, 'b', NULL, 2, NULL), (5, NULL, 'Bern', 1, 5), (6, NULL, 'Bern', NULL, 6), (7, 'a', 'Rome', 9, 7);
= INSERT 0 7

-- With one query, the values of consecutive rows fill the columns from the left.
SELECT * FROM crosstab('SELECT shop, month, amount FROM sales ORDER BY id;') AS t (shop text, first numeric, second numeric(6, 1));
: shop text | first numeric | second numeric
| a | 10.0 | 30.0
| b | NULL | NULL
| NULL | 5.0 | 6.0
| a | 7.0 | NULL
SELECT * FROM crosstab('SELECT 1, 2, now()::date - now()::date', 9) AS (a int, b int, c int);
: a integer | b integer | c integer
| 1 | 0 | NULL
SELECT * FROM crosstab3('SELECT shop, month, town::text FROM sales ORDER BY id');
: row_name text | category_1 text | category_2 text | category_3 text
| a | Rome | Oslo | Oslo
| b | NULL | NULL | NULL
| NULL | Bern | Bern | NULL
| a | Rome | NULL | NULL
SELECT (crosstab2('SELECT ''a''::text, 1, ''b''::text')).category_1, ('(a,b,c,d,e)'::tablefunc_crosstab_4).category_4;
: category_1 text | category_4 text
| b | e
SELECT * FROM crosstab('SELECT 1 WHERE false') AS t (a int, b int);
: a integer | b integer
SELECT * FROM crosstab(NULL) AS t (a int, b int);
: a integer | b integer
SELECT * FROM crosstab('SELECT 1, 2') AS t (a int, b int);
! 22023
SELECT * FROM crosstab('SELECT 1, 2, 3') AS t (a int);
! 42804
SELECT * FROM crosstab('SELECT 1, 2, count(*)') AS t (a int, b int);
! 42804
SELECT * FROM crosstab('SELECT town, 2, 3 FROM sales') AS t (a text, b int);
! 42804
SELECT * FROM crosstab('SELECT 1, 2, amount FROM sales') AS t (a int, b numeric(7, 1));
! 42804
SELECT * FROM crosstab('SELECT 1, 2, 3');
! 42601
SELECT crosstab('SELECT 1, 2, 3');
! 0A000
SELECT * FROM crosstab('DELETE FROM sales RETURNING 1, 2, 3') AS t (a int, b int);
! 0A000
SELECT * FROM crosstab('SELECT * FROM missing') AS t (a int, b int);
! 42P01

-- With two, each value goes to its category, and is read from its text.
SELECT * FROM crosstab('SELECT shop, town, month, amount FROM sales ORDER BY id', 'SELECT generate_series(1, 3)') AS t (shop text, town text, jan float8, feb text, mar numeric(4, 0));
: shop text | town text | jan double precision | feb text | mar numeric
| a | Rome | 10 | NULL | 31
| b | NULL | NULL | NULL | NULL
| NULL | Bern | 5 | NULL | NULL
| a | Rome | NULL | NULL | NULL
@ ["SELECT 1, 'x', 2", "VALUES ('y'), ('x')"]
SELECT * FROM crosstab($1, $2) AS t (a bigint, y int, x int);
: a bigint | y integer | x integer
| 1 | NULL | 2
SELECT n, t.* FROM generate_series(1, 2) n, crosstab(format('SELECT 0, %s, 5', n), 'VALUES (1), (2)') AS t (a int, one int, two int) ORDER BY n;
: n integer | a integer | one integer | two integer
| 1 | 0 | 5 | NULL
| 2 | 0 | NULL | 5
SELECT * FROM ROWS FROM (crosstab('SELECT 1, 2, 3') AS (a int, b int), generate_series(1, 2)) WITH ORDINALITY;
: a integer | b integer | generate_series integer | ordinality bigint
| 1 | 3 | 1 | 1
| NULL | NULL | 2 | 2
SELECT * FROM crosstab('SELECT 1, 1, ''long''', 'SELECT 1') AS t (a int, b varchar(2));
! 22001
SELECT * FROM crosstab('SELECT 1, 1, 1.5', 'SELECT 1') AS t (a int, b int);
! 22P02
SELECT * FROM crosstab('SELECT 1, 1, 1', 'VALUES (1), (1)') AS t (a int, b int, c int);
! 42710
SELECT * FROM crosstab('SELECT 1, 1, 1', 'SELECT NULL') AS t (a int, b int);
! 22004
SELECT * FROM crosstab('SELECT 1, 1, 1', 'SELECT 1, 2') AS t (a int, b int);
! 22023
SELECT * FROM crosstab('SELECT 1, 1, 1', 'SELECT 1 WHERE false') AS t (a int, b int);
! 21000
SELECT * FROM crosstab('SELECT 1, 1', 'SELECT 1') AS t (a int, b int);
! 22023
SELECT * FROM crosstab('SELECT 1, 1, 1', 'SELECT 1') AS t (a int, b int, c int);
! 42804

-- connectby
CREATE TABLE tree (id int PRIMARY KEY, parent int, rank int);
= CREATE TABLE
INSERT INTO tree VALUES (1, NULL, 0), (2, 1, 2), (3, 1, 1), (4, 2, 1), (11, 4, 1), (5, 5, 1), (7, 8, 1), (8, 7, 1);
= INSERT 0 8
SELECT * FROM connectby('tree', 'id', 'parent', '1', 0) AS t (id int, parent int, level int);
: id integer | parent integer | level integer
| 1 | NULL | 0
| 2 | 1 | 1
| 4 | 2 | 2
| 11 | 4 | 3
| 3 | 1 | 1
SELECT * FROM connectby('public.tree', 'id', 'parent', '1', 2, '/') AS t (id int, parent int, level int, branch text);
: id integer | parent integer | level integer | branch text
| 1 | NULL | 0 | 1
| 2 | 1 | 1 | 1/2
| 4 | 2 | 2 | 1/2/4
| 3 | 1 | 1 | 1/3
SELECT * FROM connectby('tree', 'id', 'parent', 'rank', '1', 0, '~') AS t (id int, parent int, level int, branch text, position int) ORDER BY position;
: id integer | parent integer | level integer | branch text | position integer
| 1 | NULL | 0 | 1 | 1
| 3 | 1 | 1 | 1~3 | 2
| 2 | 1 | 1 | 1~2 | 3
| 4 | 2 | 2 | 1~2~4 | 4
| 11 | 4 | 3 | 1~2~4~11 | 5
SELECT * FROM connectby('tree', 'id', 'parent', 'rank DESC', '1', 1) AS t (id int, parent int, level int, position int) ORDER BY position;
: id integer | parent integer | level integer | position integer
| 1 | NULL | 0 | 1
| 2 | 1 | 1 | 2
| 3 | 1 | 1 | 3
SELECT * FROM connectby('tree', 'id', 'parent', '5', 0) AS t (id text, parent text, level int);
: id text | parent text | level integer
| 5 | NULL | 0
SELECT * FROM connectby('tree', 'id', 'parent', '7', 0) AS t (id int, parent int, level int);
! 42P19
SELECT * FROM connectby('tree', 'id', 'parent', '1', 0) AS t (id text, parent text, level int);
! 42804
SELECT * FROM connectby('tree', 'id', 'parent', '1', 0) AS t (id int, parent int, level bigint);
! 42804
SELECT * FROM connectby('tree', 'id', 'parent', '1', 0, '~') AS t (id int, parent int, level int);
! 42804

-- normal_rand
SELECT count(*), abs(avg(x) - 50) < 2, abs(stddev(x) - 5) < 2 FROM normal_rand(2000, 50, 5) x;
: count bigint | ?column? boolean | ?column? boolean
| 2000 | t | t
SELECT normal_rand(2, 3, 0);
: normal_rand double precision
| 3
| 3
SELECT normal_rand(-1, 0, 1);
! 22023

-- The query sees its transaction, and has the caller's privileges.
CREATE VIEW pivot AS SELECT * FROM crosstab('SELECT 1, 1, count(*) FROM sales') AS t (a int, n bigint);
= CREATE VIEW
BEGIN;
= BEGIN
DELETE FROM sales WHERE id = 7;
= DELETE 1
SELECT * FROM pivot;
: a integer | n bigint
| 1 | 6
CREATE ROLE pivot_reader;
= CREATE ROLE
GRANT SELECT ON pivot TO pivot_reader;
= GRANT
SET LOCAL ROLE pivot_reader;
= SET
SELECT * FROM pivot;
! 42501
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
CREATE ROLE pivot_reader;
= CREATE ROLE
REVOKE EXECUTE ON FUNCTION crosstab(text) FROM PUBLIC;
= REVOKE
SET LOCAL ROLE pivot_reader;
= SET
SELECT * FROM crosstab('SELECT 1, 2, 3', 'SELECT 2') AS t (a int, b int);
: a integer | b integer
| 1 | 3
SELECT * FROM crosstab('SELECT 1, 2, 3') AS t (a int, b int);
! 42501
ROLLBACK;
= ROLLBACK

-- Its schema, and what depends on it.
SELECT count(*) FROM pg_proc WHERE proname IN ('crosstab', 'crosstab2', 'connectby', 'normal_rand') AND pronamespace = 'public'::regnamespace;
: count bigint
| 9
DROP TYPE tablefunc_crosstab_2;
! 2BP01
CREATE SCHEMA ext;
= CREATE SCHEMA
ALTER EXTENSION tablefunc SET SCHEMA ext;
= ALTER EXTENSION
SELECT * FROM crosstab2('SELECT 1');
! 42883
SELECT n, pg_get_viewdef('pivot') LIKE '%FROM ext.crosstab(%', 'ext.tablefunc_crosstab_2'::regtype FROM pivot;
: n bigint | ?column? boolean | regtype regtype
| 7 | t | ext.tablefunc_crosstab_2
DROP EXTENSION tablefunc;
! 2BP01
DROP EXTENSION tablefunc CASCADE;
= DROP EXTENSION
SELECT to_regclass('pivot'), to_regtype('ext.tablefunc_crosstab_2');
: to_regclass regclass | to_regtype regtype
| NULL | NULL
