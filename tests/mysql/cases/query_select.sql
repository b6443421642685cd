-- Joins, groups, subqueries, set operations and windows.
CREATE TABLE teams (id int PRIMARY KEY, name varchar(10) NOT NULL UNIQUE, city varchar(10));
= 0
CREATE TABLE players (id int PRIMARY KEY, team_id int, name varchar(10), score decimal(5, 1), joined date);
= 0
INSERT INTO teams VALUES (1, 'red', 'Rome'), (2, 'Blue', 'Oslo'), (3, 'green', NULL);
= 3
INSERT INTO players VALUES (1, 1, 'Ann', 10, '2024-01-01'), (2, 1, 'bob', 7.5, '2024-01-02'), (3, 2, 'Cy', NULL, '2024-01-05'), (4, NULL, 'di', 3, NULL);
= 4
SELECT score FROM players ORDER BY score;
: score decimal
| NULL
| 3.0
| 7.5
| 10.0
SELECT score FROM players ORDER BY score DESC;
: score decimal
| 10.0
| 7.5
| 3.0
| NULL
SELECT id FROM players WHERE id = 1 ORDER BY NULL;
: id integer
| 1
SELECT id AS n FROM players ORDER BY -n;
: n integer
| 4
| 3
| 2
| 1
SELECT t.name, p.name FROM teams t LEFT JOIN players p ON p.team_id = t.id;
: name text | name text
| Blue | Cy
| green | NULL
| red | bob
| red | Ann
SELECT t.name, p.name FROM teams t RIGHT JOIN players p ON p.team_id = t.id;
: name text | name text
| red | Ann
| red | bob
| Blue | Cy
| NULL | di
SELECT COUNT(*) FROM teams JOIN players CROSS JOIN teams u ON u.id = teams.id;
: COUNT(*) integer
| 12
SELECT * FROM teams JOIN players USING (ID);
: id integer | name text | city text | team_id integer | name text | score decimal | joined date
| 1 | red | Rome | 1 | Ann | 10.0 | 2024-01-01
| 2 | Blue | Oslo | 1 | bob | 7.5 | 2024-01-02
| 3 | green | NULL | 2 | Cy | NULL | 2024-01-05
SELECT t.id, top.name FROM teams t, LATERAL (SELECT name FROM players WHERE team_id = t.id ORDER BY score DESC LIMIT 1) top;
: id integer | name text
| 2 | Cy
| 1 | Ann
SELECT team_id, COUNT(*) AS n, AVG(score) FROM players GROUP BY team_id HAVING n > 1;
: team_id integer | n integer | AVG(score) decimal
| 1 | 2 | 8.75000
SELECT team_id AS t, SUM(score) score FROM players GROUP BY t HAVING score > 5 OR SUM(score) IS NULL ORDER BY score;
: t integer | score decimal
| 2 | NULL
| 1 | 17.5
SELECT id * 2 AS twice FROM players HAVING twice > 4;
: twice integer
| 6
| 8
SELECT (SELECT COUNT(*) FROM players WHERE team_id = teams.id) AS n FROM teams HAVING n > 0 ORDER BY n + 0;
: n integer
| 1
| 2
SELECT t.name, t.city, COUNT(p.id) FROM teams t LEFT JOIN players p ON p.team_id = t.id GROUP BY t.id;
: name text | city text | COUNT(p.id) integer
| red | Rome | 2
| Blue | Oslo | 1
| green | NULL | 0
SELECT t.city FROM teams t GROUP BY t.name;
: city text
| Rome
| Oslo
| NULL
SELECT t.name, COUNT(*) FROM teams t JOIN players p ON p.team_id = t.id GROUP BY p.team_id;
: name text | COUNT(*) integer
| red | 2
| Blue | 1
SELECT name, COUNT(*) FROM players WHERE id = 2;
: name text | COUNT(*) integer
| bob | 1
SELECT d.n FROM (SELECT team_id, COUNT(*) n FROM players GROUP BY team_id) d GROUP BY d.team_id;
: n integer
| 2
| 1
| 1
SELECT name FROM players GROUP BY team_id;
! 1055
SELECT name, COUNT(*) FROM players;
! 1140
SELECT ANY_VALUE(team_id + 1), ANY_VALUE(name) IS NULL FROM players GROUP BY team_id;
: ANY_VALUE(team_id + 1) integer | ANY_VALUE(name) IS NULL integer
| 2 | 0
| 3 | 0
| NULL | 0
SELECT id FROM players WHERE COUNT(*) > 1;
! 1111
SELECT SUM(COUNT(*)) FROM players;
! 1111
SELECT COUNT(*) n FROM players GROUP BY n;
! 1056
SELECT id FROM players ORDER BY 2;
! 1054
SELECT team_id, name, SUM(score), GROUPING(name) FROM players GROUP BY team_id, name WITH ROLLUP ORDER BY GROUPING(team_id), team_id, 4, name;
: team_id integer | name text | SUM(score) decimal | GROUPING(name) integer
| NULL | di | 3.0 | 0
| NULL | NULL | 3.0 | 1
| 1 | Ann | 10.0 | 0
| 1 | bob | 7.5 | 0
| 1 | NULL | 17.5 | 1
| 2 | Cy | NULL | 0
| 2 | NULL | NULL | 1
| NULL | NULL | 20.5 | 1
SELECT DISTINCT team_id FROM players ORDER BY team_id + 1 DESC;
: team_id integer
| 2
| 1
| NULL
SELECT DISTINCT team_id FROM players ORDER BY name;
! 3065
SELECT name FROM teams WHERE id IN (SELECT team_id FROM players) AND EXISTS (SELECT 1 FROM players WHERE score > teams.id * 4);
: name text
| Blue
| red
SELECT name FROM teams WHERE id NOT IN (SELECT team_id FROM players);
: name text
SELECT id, id > ALL (SELECT team_id FROM players WHERE team_id), id = ANY (SELECT '2'), (id, name) = (SELECT 1, 'RED') FROM teams;
: id integer | id > ALL (SELECT team_id FROM players WHERE team_id) integer | id = ANY (SELECT '2') integer | (id, name) = (SELECT 1, 'RED') integer
| 2 | 0 | 1 | 0
| 3 | 1 | 0 | 0
| 1 | 0 | 0 | 1
SELECT (SELECT id FROM teams);
! 1242
SELECT 1 AS n UNION ALL SELECT 2.50 UNION ALL SELECT NULL ORDER BY n;
: n decimal
| NULL
| 1.00
| 2.50
SELECT 1 UNION SELECT 'a' UNION SELECT DATE '2024-01-01';
: 1 text
| 1
| a
| 2024-01-01
SELECT 1 UNION SELECT 1, 2;
! 1222
(SELECT id FROM teams ORDER BY id DESC LIMIT 1) UNION (SELECT id FROM players ORDER BY id LIMIT 1) ORDER BY -id;
: id integer
| 3
| 1
SELECT id FROM players EXCEPT SELECT id FROM teams;
: id integer
| 4
WITH RECURSIVE days (d, n) AS (SELECT DATE '2024-02-28', 1 UNION ALL SELECT d + INTERVAL 1 DAY, n + 1 FROM days WHERE n < 3) SELECT * FROM days;
: d date | n integer
| 2024-02-28 | 1
| 2024-02-29 | 2
| 2024-03-01 | 3
WITH Best AS (SELECT MAX(score) AS Top FROM players) SELECT name, top FROM players, Best WHERE score = TOP;
: name text | top decimal
| Ann | 10.0
SELECT id, ROW_NUMBER() OVER w, DENSE_RANK() OVER (ORDER BY team_id DESC), LAG(score) OVER w, LEAD(name, 1, 'none') OVER w, NTILE(2) OVER w, FIRST_VALUE(joined) OVER w, CUME_DIST() OVER w FROM players WINDOW w AS (ORDER BY id);
: id integer | ROW_NUMBER() OVER w integer | DENSE_RANK() OVER (ORDER BY team_id DESC) integer | LAG(score) OVER w decimal | LEAD(name, 1, 'none') OVER w text | NTILE(2) OVER w integer | FIRST_VALUE(joined) OVER w date | CUME_DIST() OVER w double
| 3 | 3 | 1 | 7.5 | di | 2 | 2024-01-01 | 0.75
| 1 | 1 | 2 | NULL | bob | 1 | 2024-01-01 | 0.25
| 2 | 2 | 2 | 10.0 | Cy | 1 | 2024-01-01 | 0.5
| 4 | 4 | 3 | NULL | none | 2 | 2024-01-01 | 1
SELECT id, SUM(score) OVER (ORDER BY id ROWS 1 PRECEDING), AVG(id) OVER (PARTITION BY team_id), MAX(name) OVER (), COUNT(*) OVER (ORDER BY joined RANGE BETWEEN INTERVAL 1 DAY PRECEDING AND CURRENT ROW), SUM(id) OVER (ORDER BY score RANGE 3 PRECEDING) FROM players;
: id integer | SUM(score) OVER (ORDER BY id ROWS 1 PRECEDING) decimal | AVG(id) OVER (PARTITION BY team_id) decimal | MAX(name) OVER () text | COUNT(*) OVER (ORDER BY joined RANGE BETWEEN INTERVAL 1 DAY PRECEDING AND CURRENT ROW) integer | SUM(id) OVER (ORDER BY score RANGE 3 PRECEDING) decimal
| 3 | 7.5 | 3.0000 | di | 1 | 3
| 4 | 3.0 | 4.0000 | di | 1 | 4
| 2 | 17.5 | 1.5000 | di | 2 | 2
| 1 | 10.0 | 1.5000 | di | 1 | 3
SELECT team_id, RANK() OVER (ORDER BY SUM(score) DESC), SUM(COUNT(*)) OVER () FROM players GROUP BY team_id;
: team_id integer | RANK() OVER (ORDER BY SUM(score) DESC) integer | SUM(COUNT(*)) OVER () decimal
| 1 | 1 | 4
| NULL | 2 | 4
| 2 | 3 | 4
SELECT id FROM players WHERE ROW_NUMBER() OVER () = 1;
! 3593
CREATE VIEW Scores AS SELECT name, score / 2 AS Half, score > 5 FROM players;
= 0
SELECT * FROM Scores WHERE NAME <> 'ANN' ORDER BY name;
: name text | Half decimal | score > 5 integer
| bob | 3.75000 | 1
| Cy | NULL | NULL
| di | 1.50000 | 0
