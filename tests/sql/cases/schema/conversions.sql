-- Every USING reads the row as it was before the statement.
CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL UNIQUE CHECK (n > 0), unit text);
= CREATE TABLE
INSERT INTO t VALUES (1, 20, 'm'), (2, 10, 'km');
= INSERT 0 2
ALTER TABLE t ALTER id TYPE bigint USING n, ALTER n TYPE numeric USING id;
= ALTER TABLE
TABLE t;
: id bigint | n numeric | unit text
| 20 | 1 | m
| 10 | 2 | km
ALTER TABLE t ALTER n TYPE int USING length(unit) - 1, DROP unit;
! 23514
ALTER TABLE t ALTER n TYPE int USING unit, DROP unit;
! 42804
ALTER TABLE t ALTER n TYPE int USING n * CASE unit WHEN 'km' THEN 1000 ELSE 1 END, DROP unit, ADD unit bool;
= ALTER TABLE
TABLE t;
: id bigint | n integer | unit boolean
| 20 | 1 | NULL
| 10 | 2000 | NULL
ALTER TABLE t ALTER n TYPE bigint, ALTER n TYPE int USING n;
! 0A000
CREATE TABLE keyless (day date, at time, zone text);
= CREATE TABLE
INSERT INTO keyless VALUES ('2024-05-06', '07:08', 'x');
= INSERT 0 1
ALTER TABLE keyless DROP day, ALTER at TYPE timestamp USING day + at, ALTER zone TYPE text COLLATE "C" USING zone || at;
= ALTER TABLE
TABLE keyless;
: at timestamp without time zone | zone text
| 2024-05-06 07:08:00 | x07:08:00
