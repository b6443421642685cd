-- A stored column reads a TIMESTAMP in the writer's time zone, and a virtual one in the reader's.
SET time_zone = '+09:00';
= 0
CREATE TABLE o (id int PRIMARY KEY, at timestamp NULL, day date AS (DATE(at)) STORED, local datetime AS (at), hour int AS (IFNULL(HOUR(local), -1)), KEY (day));
= 0
INSERT INTO o (id, at) VALUES (1, '2024-01-01 03:00'), (2, NULL);
= 2
SELECT * FROM o;
: id integer | at timestamp | day date | local datetime | hour integer
| 1 | 2024-01-01 03:00:00 | 2024-01-01 | 2024-01-01 03:00:00 | 3
| 2 | NULL | NULL | NULL | -1
SET time_zone = '-05:00';
= 0
INSERT INTO o (id, at) SELECT 3, at FROM o WHERE id = 1;
= 1
SELECT * FROM o;
: id integer | at timestamp | day date | local datetime | hour integer
| 1 | 2023-12-31 13:00:00 | 2024-01-01 | 2023-12-31 13:00:00 | 13
| 2 | NULL | NULL | NULL | -1
| 3 | 2023-12-31 13:00:00 | 2023-12-31 | 2023-12-31 13:00:00 | 13
SELECT id FROM o WHERE day = '2024-01-01';
: id integer
| 1
SELECT hour, COUNT(*) FROM o GROUP BY hour ORDER BY hour;
: hour integer | COUNT(*) integer
| -1 | 1
| 13 | 2
SELECT a.id, b.hour, (SELECT a.hour) FROM o a LEFT JOIN o b ON b.id = a.id + 2 ORDER BY a.id;
: id integer | hour integer | (SELECT a.hour) integer
| 1 | 13 | 13
| 2 | NULL | -1
| 3 | NULL | 13
UPDATE o SET at = '2024-03-01 23:00' WHERE id = 2;
= 1
INSERT INTO o (id) VALUES (3) ON DUPLICATE KEY UPDATE at = '2024-04-01 23:00';
= 2
SELECT * FROM o;
: id integer | at timestamp | day date | local datetime | hour integer
| 1 | 2023-12-31 13:00:00 | 2024-01-01 | 2023-12-31 13:00:00 | 13
| 2 | 2024-03-01 23:00:00 | 2024-03-01 | 2024-03-01 23:00:00 | 23
| 3 | 2024-04-01 23:00:00 | 2024-04-01 | 2024-04-01 23:00:00 | 23
DELETE FROM o WHERE hour = 13;
= 1
SET time_zone = '+09:00';
= 0
SELECT * FROM o;
: id integer | at timestamp | day date | local datetime | hour integer
| 2 | 2024-03-02 13:00:00 | 2024-03-01 | 2024-03-02 13:00:00 | 13
| 3 | 2024-04-02 13:00:00 | 2024-04-01 | 2024-04-02 13:00:00 | 13
ALTER TABLE o ADD month int AS (DAY(at)) STORED;
= 0
SELECT id, month FROM o;
: id integer | month integer
| 2 | 2
| 3 | 2
CREATE TABLE i (local datetime, at timestamp AS (local) STORED);
= 0
INSERT INTO i (local) VALUES ('2024-01-01 03:00');
= 1
SET sql_mode = '';
= 0
CREATE TABLE lenient (at timestamp, n tinyint AS (HOUR(at) * 10) STORED);
= 0
INSERT INTO lenient (at) VALUES ('2024-01-01 03:00'), ('2024-01-01 20:00');
= 2
SET time_zone = '+00:00';
= 0
SELECT * FROM i;
: local datetime | at timestamp
| 2024-01-01 03:00:00 | 2023-12-31 18:00:00
SELECT * FROM lenient;
: at timestamp | n integer
| 2023-12-31 18:00:00 | 30
| 2024-01-01 11:00:00 | 127
