-- How a value is converted when it is stored, and what IGNORE makes of an invalid one.
CREATE TABLE s (t tinyint, u smallint unsigned, b bigint unsigned, d decimal(4, 2), f float, v varchar(3), c char(3), x tinytext, bin binary(3), vb varbinary(2), e enum('a', 'b'), bits bit(3), y year);
= 0
INSERT INTO s (t) VALUES (1.5), (2.5e0), ('3.5'), (' 4 '), (TRUE), (-128), ('1e1'), (x'05');
= 8
INSERT INTO s (t) VALUES (128);
! 1264
INSERT INTO s (t) VALUES ('x');
! 1366
INSERT INTO s (t) VALUES ('');
! 1366
INSERT INTO s (t) VALUES ('1x');
! 1265
INSERT INTO s (t) VALUES ('1x' + 1);
! 1292
INSERT INTO s (t) VALUES (1 / 0);
! 1365
SELECT t FROM s;
: t integer
| 2
| 2
| 4
| 4
| 1
| -128
| 10
| 5
UPDATE s SET t = t * 100;
! 1264
DELETE FROM s;
= 8
INSERT INTO s (u) VALUES (-1);
! 1264
INSERT INTO s (b) VALUES (18446744073709551616);
! 1264
INSERT INTO s (d) VALUES (99.995);
! 1264
INSERT INTO s (d) VALUES ('x');
! 1366
INSERT INTO s (d) VALUES ('1x');
! 1366
INSERT INTO s (f) VALUES (1e39);
! 1264
INSERT INTO s (f) VALUES ('x');
! 1265
INSERT INTO s (v) VALUES ('abcd');
! 1406
INSERT INTO s (v) VALUES (x'ff');
! 1366
INSERT INTO s (x) VALUES (REPEAT('é', 128));
! 1406
INSERT INTO s (vb) VALUES ('abc');
! 1406
INSERT INTO s (e) VALUES ('c');
! 1265
INSERT INTO s (e) VALUES (3);
! 1265
INSERT INTO s (y) VALUES (1900);
! 1264
INSERT INTO s VALUES (0, 65535, '18446744073709551615', 1.005, '0.5', 'äöü   ', 'a  ', 12.50, 'a', 12, 'B ', 5, '69');
= 1
INSERT INTO s (d, v, c, e, bits) VALUES (1 / 3, x'c3a9', 1, '2', b'1');
= 1
SELECT * FROM s;
: t integer | u integer | b integer | d decimal | f float | v text | c text | x text | bin binary | vb binary | e text | bits bit | y year
| 0 | 65535 | 18446744073709551615 | 1.01 | 0.5 | äöü | a | 12.50 | 0x610000 | 0x3132 | b | 0x05 | 2069
| NULL | NULL | NULL | 0.33 | NULL | é | 1 | NULL | NULL | NULL | b | 0x01 | NULL
UPDATE s SET c = 'a' WHERE t = 0;
= 0
UPDATE s SET t = 1 WHERE v = 0;
! 1292
DELETE FROM s;
= 2
INSERT IGNORE INTO s (t, u, d, f, v, vb) VALUES (1000, -1, 1000, 'x', 'abcdef', 'abc'), ('1x', 'x', 1 / 0, 1, x'61ff', NULL);
= 2
SELECT t, u, d, f, v, vb FROM s;
: t integer | u integer | d decimal | f float | v text | vb binary
| 127 | 0 | 99.99 | 0 | abc | 0x6162
| 1 | 0 | NULL | 1 | a | NULL
CREATE TABLE required (n int NOT NULL, s varchar(3) NOT NULL, e enum('a', 'b') NOT NULL);
= 0
INSERT INTO required (n) VALUES (1);
! 1364
INSERT INTO required VALUES (NULL, 'a', 'a');
! 1048
INSERT INTO required VALUES (DEFAULT, 'a', 'a');
! 1364
INSERT INTO required (n, s) VALUES (1, 'a');
= 1
INSERT IGNORE INTO required (n) VALUES (NULL);
= 1
UPDATE IGNORE required SET s = NULL;
= 1
SELECT * FROM required;
: n integer | s text | e text
| 1 | "" | a
| 0 | "" | a
SET sql_mode = '';
= 0
INSERT INTO required (n) VALUES ('99999999999x');
= 1
SELECT n, s, COUNT(*) FROM required WHERE n > 1;
: n integer | s text | COUNT(*) integer
| 2147483647 | "" | 1
