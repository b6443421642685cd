-- Literals, comments, names and precedence.
SELECT 1, 'a', "b", 1.50, 1e3, NULL, TRUE, false, -5, 1 + 1, 1+  1, (2), 'x' 'y' AS joined;
: 1 integer | a text | b text | 1.50 decimal | 1e3 double | "NULL" null | TRUE integer | false integer | -5 integer | 1 + 1 integer | 1+  1 integer | 2 integer | joined text
| 1 | a | b | 1.50 | 1000 | NULL | 1 | 0 | -5 | 2 | 2 | 2 | xy
SELECT 'a\'b', "a\"b", 'it''s', "say ""hi""", 'tab\there' t, 'a\\b' b, '\%\_\q' w, 'nul\0' z, N'n' n;
: a'b text | a"b text | it's text | say "hi" text | t text | b text | w text | z text | n text
| a'b | a"b | it's | say "hi" | "tab\there" | a\b | \%\_q | "nul\u0000" | n
SELECT x'4142', X'', 0x4a, 0x123, b'1000001', 0b11, x'41' + 0, b'11' * 2, _binary'ab' a, _utf8mb4'é' b, _utf8mb4 x'c3a9' c;
: x'4142' binary | X'' binary | 0x4a binary | 0x123 binary | b'1000001' binary | 0b11 binary | x'41' + 0 integer | b'11' * 2 integer | a binary | b text | c text
| 0x4142 | 0x | 0x4a | 0x0123 | 0x41 | 0x03 | 65 | 6 | 0x6162 | é | é
SELECT 9223372036854775807, 9223372036854775808, 18446744073709551615, 18446744073709551616, -9223372036854775808, -9223372036854775809, .5, 5., 0.000;
: 9223372036854775807 integer | 9223372036854775808 integer | 18446744073709551615 integer | 18446744073709551616 decimal | -9223372036854775808 integer | -9223372036854775809 decimal | .5 decimal | 5. decimal | 0.000 decimal
| 9223372036854775807 | 9223372036854775808 | 18446744073709551615 | 18446744073709551616 | -9223372036854775808 | -9223372036854775809 | 0.5 | 5 | 0.000
SELECT 1e15, 1e14, 1e-15, 1e-16, 1.5e300, 123456789012345678e0, 0.1e0 + 0.2e0, CAST(1234567 AS FLOAT), CAST(0.1 AS FLOAT);
: 1e15 double | 1e14 double | 1e-15 double | 1e-16 double | 1.5e300 double | 123456789012345678e0 double | 0.1e0 + 0.2e0 double | CAST(1234567 AS FLOAT) float | CAST(0.1 AS FLOAT) float
| 1e15 | 100000000000000 | 0.000000000000001 | 1e-16 | 1.5e300 | 1.2345678901234568e17 | 0.30000000000000004 | 1234570 | 0.1
SELECT 1 /* c */ AS a, /*! 2 */ AS b, /*!50000 3 + */ 1 AS c, /*!99999 4 + */ 1 AS d, 5--1 AS e # rest
;
: a integer | b integer | c integer | d integer | e integer
| 1 | 2 | 4 | 1 | 6
SELECT /*+ MAX_EXECUTION_TIME(1000) */ SQL_NO_CACHE HIGH_PRIORITY 1 AS `a``b`, 2 "two", 3 'three', 4 four, 5 AS `select`;
: a`b integer | two integer | three integer | four integer | select integer
| 1 | 2 | 3 | 4 | 5
SELECT 1 FROM DUAL WHERE 1;
: 1 integer
| 1
SELECT 1 WHERE 0;
: 1 integer
SELECT 1 = 1 || 2 = 3 a, 1 && 0 b, 1 XOR 1 c, !0 + 1 d, NOT 0 + 1 e, NOT 1 BETWEEN 2 AND 3 f, 1 OR 0 AND 0 g, 1 XOR 1 OR 1 h;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer
| 1 | 0 | 0 | 2 | 0 | 1 | 1 | 1
SELECT 2 + 3 * 4 a, 2 * 3 ^ 1 b, 1 | 2 & 3 c, 1 << 2 + 1 d, -2 ^ 1 e, 7 MOD 4 * 2 f, 7 DIV 2 + 1 g, ~1 & 7 h, 3 > 2 > 1 i, 1 = 2 IN (0, 2) j, 1 < 2 IS TRUE k;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer
| 14 | 4 | 3 | 8 | 18446744073709551615 | 6 | 4 | 6 | 0 | 1 | 1
SELECT DATE '2024-02-29', TIME '10:00:00.5', TIMESTAMP '2024-02-29 10:00:00.12';
: DATE '2024-02-29' date | TIME '10:00:00.5' time | TIMESTAMP '2024-02-29 10:00:00.12' datetime
| 2024-02-29 | 10:00:00.5 | 2024-02-29 10:00:00.12
SELECT DATE '2023-02-29';
! 1525
SELECT 'open;
! 1064
SELECT 1 +;
! 1064
SELECT select;
! 1064
SELECT 1 FROM;
! 1064
SELEC 1;
! 1064
SELECT x'4';
! 1064
SELECT *;
! 1096
SELECT nope;
! 1054
SELECT nope(1);
! 1305
SELECT length();
! 1582
SELECT (1, 2);
! 1241
SELECT (SELECT 1, 2);
! 1241
SELECT (1, 2) = (1, 2, 3);
! 1241
CREATE TABLE Pets (Id int PRIMARY KEY, `Name` varchar(20), value int, offset int, end int, date date, user int, 1st int, `order` int);
= 0
INSERT Pets (ID, name, value, offset, end, date, user, 1st, `order`) VALUE (1, 'Rex', 2, 3, 4, '2020-01-01', 5, 6, 7), (2, 'Tom', 0, 0, 0, NULL, 0, 0, 0);
= 2
SELECT * FROM Pets;
: Id integer | Name text | value integer | offset integer | end integer | date date | user integer | 1st integer | order integer
| 1 | Rex | 2 | 3 | 4 | 2020-01-01 | 5 | 6 | 7
| 2 | Tom | 0 | 0 | 0 | NULL | 0 | 0 | 0
SELECT id, NAME, Pets.nAme, cases.Pets.value, (offset), CASE WHEN end THEN end END, date, user, 1st, Pets.order FROM Pets;
: id integer | NAME text | nAme text | value integer | offset integer | CASE WHEN end THEN end END integer | date date | user integer | 1st integer | order integer
| 1 | Rex | Rex | 2 | 3 | 4 | 2020-01-01 | 5 | 6 | 7
| 2 | Tom | Tom | 0 | 0 | NULL | NULL | 0 | 0 | 0
SELECT * FROM pets;
! 1146
SELECT pets.id FROM Pets;
! 1054
SELECT nope.* FROM Pets;
! 1051
SELECT P.*, 1 FROM Pets AS P USE INDEX (PRIMARY) WHERE P.id = 1 LOCK IN SHARE MODE;
: Id integer | Name text | value integer | offset integer | end integer | date date | user integer | 1st integer | order integer | 1 integer
| 1 | Rex | 2 | 3 | 4 | 2020-01-01 | 5 | 6 | 7 | 1
SELECT cases.Pets.* FROM cases.Pets FORCE INDEX FOR ORDER BY (PRIMARY) ORDER BY id LIMIT 1, 1;
: Id integer | Name text | value integer | offset integer | end integer | date date | user integer | 1st integer | order integer
| 2 | Tom | 0 | 0 | 0 | NULL | 0 | 0 | 0
SELECT id FROM Pets ORDER BY id LIMIT 1 OFFSET 1;
: id integer
| 2
SELECT id FROM Pets ORDER BY id LIMIT 18446744073709551615 OFFSET 1;
: id integer
| 2
SELECT id FROM Pets LIMIT 1 + 1;
! 1064
SELECT id FROM Pets a, Pets b;
! 1052
SELECT 1 FROM Pets, Pets;
! 1066
SELECT * FROM (SELECT 1);
! 1248
SELECT * FROM (SELECT 1 a, 2 A) d;
! 1060
SELECT DISTINCTROW value > 9 FROM Pets;
: value > 9 integer
| 0
SELECT a.id, b.id FROM Pets a STRAIGHT_JOIN Pets b ON a.id < b.id FOR UPDATE OF a, b NOWAIT;
: id integer | id integer
| 1 | 2
SELECT COUNT(*), MAX(id) FROM Pets FOR UPDATE;
: COUNT(*) integer | MAX(id) integer
| 2 | 2
SELECT ((SELECT 1) + 1) a, ((SELECT 1) UNION (SELECT 1)) b, 1 IN ((SELECT 1), 2) c, 2 IN ((SELECT id FROM Pets)) d;
: a integer | b integer | c integer | d integer
| 2 | 1 | 1 | 1
TABLE Pets ORDER BY id DESC LIMIT 1;
: Id integer | Name text | value integer | offset integer | end integer | date date | user integer | 1st integer | order integer
| 2 | Tom | 0 | 0 | 0 | NULL | 0 | 0 | 0
VALUES ROW(1, 'a'), ROW(2, 'b');
: column_0 integer | column_1 text
| 1 | a
| 2 | b
