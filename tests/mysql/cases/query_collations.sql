-- Each kind of collation in comparisons, patterns, groups, joins and keys.
CREATE TABLE words (id int AUTO_INCREMENT PRIMARY KEY, w varchar(20));
= 0
INSERT INTO words (w) VALUES ('ann'), ('ann '), ('Ann'), ('ann\t'), ('ann b'), ('ann  b'), ('ann \t'), ('masse'), ('maße'), ('mase'), ('Änn'), ('ånn'), ('z'), ('_'), (''), (' '), ('ü'), ('y'), ('€'), ('æ'), ('ae');
= 21 id 1

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_general_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,21,4,7,1,2,3,11,12,6,5,9,10,8,17,18,13,14,20,19 | 15 | E282AC
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,3,8,11,12,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,9,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3,11,12
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 45 | 15
UPDATE IGNORE t SET u = w ORDER BY id;
= 15
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,3,10,11,12,16
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb3_unicode_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,14,19,21,4,7,1,2,3,11,12,6,5,20,10,8,9,17,18,13 | 15 | 7A
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,3,8,9,11,12,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3,11,12
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 45 | 15
UPDATE IGNORE t SET u = w ORDER BY id;
= 15
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,3,9,11,12,16
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_unicode_520_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,14,19,20,21,4,7,1,2,3,11,12,6,5,10,8,9,17,18,13 | 14 | 7A
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,3,8,9,11,12,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3,11,12
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 47 | 14
UPDATE IGNORE t SET u = w ORDER BY id;
= 14
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,3,9,11,12,16,21
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_bin;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,3,14,21,4,7,1,2,6,5,10,8,9,18,13,11,12,20,17,19 | 19 | E282AC
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,8,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| NULL
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 25 | 19
UPDATE IGNORE t SET u = w ORDER BY id;
= 19
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,16
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_0900_ai_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,14,19,20,21,1,3,11,12,4,2,7,6,5,10,8,9,17,18,13 | 16 | 7A
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 8,9,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 2,4,6,7
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3,11,12
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 37 | 16
UPDATE IGNORE t SET u = w ORDER BY id;
= 16
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 3,9,11,12,21
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_0900_as_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,14,19,21,20,1,3,12,11,4,2,7,6,5,10,8,9,17,18,13 | 20 | 7A
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 8,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 2,4,6,7,11,12
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 23 | 20
UPDATE IGNORE t SET u = w ORDER BY id;
= 20
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 3
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_0900_as_cs;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,14,19,21,20,1,3,12,11,4,2,7,6,5,10,8,9,17,18,13 | 21 | 7A
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 8,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 2,3,4,6,7,11,12
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| NULL
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 21 | 21
UPDATE IGNORE t SET u = w ORDER BY id;
= 21
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| NULL
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE utf8mb4_swedish_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,14,19,21,4,7,1,2,3,6,5,10,8,9,17,18,13,12,20,11 | 16 | C3846E6E
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,3,8,9,17,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 33 | 16
UPDATE IGNORE t SET u = w ORDER BY id;
= 16
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,3,9,16,18
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE latin1_swedish_ci;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,21,4,7,1,2,3,6,5,10,8,9,17,18,13,12,20,11,14,19 | 17 | 80
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,3,8,17,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| 1,3
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 31 | 17
UPDATE IGNORE t SET u = w ORDER BY id;
= 17
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,3,16,18
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE latin1_general_cs;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,3,21,4,7,1,2,6,5,11,12,20,10,8,9,17,18,13,14,19 | 19 | 80
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,8,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| NULL
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 25 | 19
UPDATE IGNORE t SET u = w ORDER BY id;
= 19
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,16
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE latin1_bin;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,3,14,21,4,7,1,2,6,5,10,8,9,18,13,19,11,12,20,17 | 19 | FC
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 1,2,8,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 6
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| NULL
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 25 | 19
UPDATE IGNORE t SET u = w ORDER BY id;
= 19
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| 2,16
DROP TABLE t;
= 0

CREATE TABLE t (id int PRIMARY KEY, w varchar(20), u varchar(20) UNIQUE, KEY (w)) COLLATE binary;
= 0
INSERT INTO t (id, w) TABLE words;
= 21
SELECT GROUP_CONCAT(id ORDER BY w, id) ids, COUNT(DISTINCT w) n, HEX(MAX(w)) last FROM t;
: ids text | n integer | last text
| 15,16,3,14,21,1,4,2,7,6,5,10,8,9,18,13,11,12,20,17,19 | 21 | E282AC
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w IN ('ann  ', 'masse', 'y');
: ids text
| 8,18
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w > 'ann' AND w < 'ann b';
: ids text
| 2,4,6,7
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE 'ann %b' OR w LIKE 'mas%';
: ids text
| 5,6,8,10
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE w LIKE '%AN_';
: ids text
| NULL
SELECT COUNT(*) pairs, (SELECT COUNT(*) FROM (SELECT w FROM t UNION SELECT w FROM t) d) n FROM t a JOIN t b USING (w);
: pairs integer | n integer
| 21 | 21
UPDATE IGNORE t SET u = w ORDER BY id;
= 21
SELECT GROUP_CONCAT(id ORDER BY id) ids FROM t WHERE u IS NULL;
: ids text
| NULL
DROP TABLE t;
= 0
