-- A relation's name as a value, and its columns as a list.
CREATE TABLE points (x int, y int);
= CREATE TABLE
INSERT INTO points VALUES (3, 4);
= INSERT 0 1

SELECT ROW(p.*, 5), (0, p.*), ROW((p.*)), ROW(p) FROM points p;
: row record | row record | row record | row record
| (3,4,5) | (0,3,4) | (3,4) | ("(3,4)")
SELECT ROW(p.*) = ROW(3, 4), (p.*, 1) < (3, 4, 2), to_json(ROW(p.*)) FROM points p;
: ?column? boolean | ?column? boolean | to_json json
| t | t | {"f1":3,"f2":4}
SELECT (p.*) FROM points p;
: x integer | y integer
| 3 | 4
SELECT v.* FROM points p, LATERAL (VALUES (p.*, 0), (p.*, 1)) AS v;
: column1 integer | column2 integer | column3 integer
| 3 | 4 | 0
| 3 | 4 | 1
SELECT ROW(q.*) FROM points p LEFT JOIN points q ON false;
: row record
| (,)
SELECT to_json(p.*), count(p.*) OVER () FROM points p;
: to_json json | count bigint
| {"x":3,"y":4} | 1
UPDATE points SET (x, y) = ROW(v.*) FROM (VALUES (5, 12)) AS v RETURNING x, y;
: x integer | y integer
| 5 | 12
= UPDATE 1

-- The row of a table keeps the table's column names.
SELECT to_json(p), (p).a FROM points AS p (a);
: to_json json | a integer
| {"x":5,"y":12} | 5
SELECT to_json(s) FROM (SELECT * FROM points) AS s (a);
: to_json json
| {"a":5,"y":12}

-- In a view it follows the table, whereas a list of columns is fixed.
CREATE VIEW shown AS SELECT to_json(p) AS whole, p::text AS plain, ROW(p.*)::text AS listed, (p).x FROM points p;
= CREATE VIEW
CREATE VIEW nested AS SELECT (s.p).x, to_jsonb(s.p) AS whole FROM (SELECT p FROM points p) AS s;
= CREATE VIEW
CREATE VIEW copied AS SELECT to_json(s) FROM (SELECT * FROM points) AS s;
= CREATE VIEW
CREATE VIEW optional AS SELECT to_json(p) FROM (VALUES (5), (6)) AS v (n) LEFT JOIN points p ON p.x = n;
= CREATE VIEW
ALTER TABLE points RENAME x TO across;
= ALTER TABLE
ALTER TABLE points ADD x text DEFAULT 'new';
= ALTER TABLE
SELECT whole::text, plain, listed, x FROM shown;
: whole text | plain text | listed text | x integer
| {"across":5,"y":12,"x":"new"} | (5,12,new) | (5,12) | 5
SELECT * FROM nested;
: x integer | whole jsonb
| 5 | {"x": "new", "y": 12, "across": 5}
SELECT * FROM copied;
: to_json json
| {"x":5,"y":12}
SELECT * FROM optional;
: to_json json
| {"across":5,"y":12,"x":"new"}
| NULL
ALTER TABLE points DROP x;
= ALTER TABLE
SELECT * FROM shown;
: whole json | plain text | listed text | x integer
| {"across":5,"y":12} | (5,12) | (5,12) | 5
