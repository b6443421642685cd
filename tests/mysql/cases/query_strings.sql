-- String functions, and the collation that ignores case and accents.
SELECT CONCAT('a', 1, 1.50, 2e0), CONCAT('a', NULL), CONCAT_WS('-', 'a', NULL, 2), CONCAT_WS(NULL, 'a'), CONCAT('a', x'ff'), CONCAT(TRUE, DATE '2020-01-02');
: CONCAT('a', 1, 1.50, 2e0) text | CONCAT('a', NULL) text | CONCAT_WS('-', 'a', NULL, 2) text | CONCAT_WS(NULL, 'a') text | CONCAT('a', x'ff') binary | CONCAT(TRUE, DATE '2020-01-02') text
| a11.502 | NULL | a-2 | NULL | 0x61ff | 12020-01-02
SELECT LENGTH('é€'), CHAR_LENGTH('é€'), CHAR_LENGTH(BINARY 'é'), BIT_LENGTH('a'), LENGTH(123), UPPER('éa'), LCASE('ÉA'), LOWER(BINARY 'A'), ASCII('a'), ASCII(''), ORD('é');
: LENGTH('é€') integer | CHAR_LENGTH('é€') integer | CHAR_LENGTH(BINARY 'é') integer | BIT_LENGTH('a') integer | LENGTH(123) integer | UPPER('éa') text | LCASE('ÉA') text | LOWER(BINARY 'A') binary | ASCII('a') integer | ASCII('') integer | ORD('é') integer
| 5 | 2 | 2 | 8 | 3 | ÉA | éa | 0x41 | 97 | 0 | 50089
SELECT SUBSTRING('héllo', 2), SUBSTR('héllo', -3, 2), MID('abc', 0), SUBSTRING('abc' FROM 2 FOR 1), SUBSTRING('abc', -9), SUBSTRING('abc', 2, -1), SUBSTRING(x'c3a9', 2), LEFT('héllo', 2), RIGHT('héllo', 9), LEFT('a', -1);
: SUBSTRING('héllo', 2) text | SUBSTR('héllo', -3, 2) text | MID('abc', 0) text | SUBSTRING('abc' FROM 2 FOR 1) text | SUBSTRING('abc', -9) text | SUBSTRING('abc', 2, -1) text | SUBSTRING(x'c3a9', 2) binary | LEFT('héllo', 2) text | RIGHT('héllo', 9) text | LEFT('a', -1) text
| éllo | ll | "" | b | "" | "" | 0xa9 | hé | héllo | ""
SELECT SUBSTRING_INDEX('a.b.c', '.', 2), SUBSTRING_INDEX('a.b.c', '.', -1), SUBSTRING_INDEX('a.b', '.', 5), SUBSTRING_INDEX('a', '', 1);
: SUBSTRING_INDEX('a.b.c', '.', 2) text | SUBSTRING_INDEX('a.b.c', '.', -1) text | SUBSTRING_INDEX('a.b', '.', 5) text | SUBSTRING_INDEX('a', '', 1) text
| a.b | c | a.b | ""
SELECT TRIM('  a  '), LTRIM('  a '), RTRIM(' a  '), TRIM(LEADING 'xy' FROM 'xyxyax'), TRIM(TRAILING 'x' FROM 'xax'), TRIM('x' FROM 'xax'), TRIM(BOTH FROM ' a '), TRIM('' FROM 'a');
: TRIM('  a  ') text | LTRIM('  a ') text | RTRIM(' a  ') text | TRIM(LEADING 'xy' FROM 'xyxyax') text | TRIM(TRAILING 'x' FROM 'xax') text | TRIM('x' FROM 'xax') text | TRIM(BOTH FROM ' a ') text | TRIM('' FROM 'a') text
| a | "a " | " a" | ax | xa | a | a | a
SELECT LPAD('é', 4, 'ab'), RPAD('abc', 2, 'x'), LPAD('a', -1, 'x'), LPAD('a', 3, ''), REPEAT('ab', 2), REPEAT('a', -1), SPACE(2), REVERSE('aé'), REPLACE('aAa', 'a', 'é'), INSERT('hello', 2, 2, 'X'), INSERT('a', 5, 1, 'X');
: LPAD('é', 4, 'ab') text | RPAD('abc', 2, 'x') text | LPAD('a', -1, 'x') text | LPAD('a', 3, '') text | REPEAT('ab', 2) text | REPEAT('a', -1) text | SPACE(2) text | REVERSE('aé') text | REPLACE('aAa', 'a', 'é') text | INSERT('hello', 2, 2, 'X') text | INSERT('a', 5, 1, 'X') text
| abaé | ab | NULL | "" | abab | "" | "  " | éa | éAé | hXlo | a
SELECT LOCATE('B', 'abcb'), LOCATE('b', 'abcb', 3), INSTR('éa', 'A'), POSITION('c' IN 'abc'), LOCATE('', 'a'), LOCATE('B', BINARY 'abc'), FIND_IN_SET('B', 'a,b'), FIELD('b', 'a', 'B'), FIELD(2, 1, 2), ELT(2, 'a', 'b'), ELT(3, 'a'), STRCMP('a', 'B'), STRCMP('a', 'A');
: LOCATE('B', 'abcb') integer | LOCATE('b', 'abcb', 3) integer | INSTR('éa', 'A') integer | POSITION('c' IN 'abc') integer | LOCATE('', 'a') integer | LOCATE('B', BINARY 'abc') integer | FIND_IN_SET('B', 'a,b') integer | FIELD('b', 'a', 'B') integer | FIELD(2, 1, 2) integer | ELT(2, 'a', 'b') text | ELT(3, 'a') text | STRCMP('a', 'B') integer | STRCMP('a', 'A') integer
| 2 | 4 | 2 | 3 | 1 | 0 | 2 | 2 | 2 | b | NULL | -1 | 0
SELECT HEX('é'), HEX(255), HEX(-1), UNHEX('4a'), UNHEX('x'), BIN(5), OCT(8), CONV('ff', 16, 2), CONV(-1, 10, -16), CHAR(65, 256), CHAR(0xc3a9 USING utf8mb4), QUOTE('a''b'), QUOTE(NULL);
: HEX('é') text | HEX(255) text | HEX(-1) text | UNHEX('4a') binary | UNHEX('x') binary | BIN(5) text | OCT(8) text | CONV('ff', 16, 2) text | CONV(-1, 10, -16) text | CHAR(65, 256) binary | CHAR(0xc3a9 USING utf8mb4) text | QUOTE('a''b') text | QUOTE(NULL) text
| C3A9 | FF | FFFFFFFFFFFFFFFF | 0x4a | NULL | 101 | 10 | 11111111 | -1 | 0x410100 | é | 'a\'b' | "NULL"
SELECT MD5('a'), SHA1('a'), SHA2('a', 256), SHA2('a', 1), CRC32('abc'), TO_BASE64('abcd'), FROM_BASE64('YWJj'), FORMAT(1234567.891, 2), FORMAT(-123, 0), INET_ATON('10.0.0.1'), INET_NTOA(167772161);
: MD5('a') text | SHA1('a') text | SHA2('a', 256) text | SHA2('a', 1) text | CRC32('abc') integer | TO_BASE64('abcd') text | FROM_BASE64('YWJj') binary | FORMAT(1234567.891, 2) text | FORMAT(-123, 0) text | INET_ATON('10.0.0.1') integer | INET_NTOA(167772161) text
| 0cc175b9c0f1b6a831c399e269772661 | 86f7e437faa5a7fce15d1ddcb9eaeaea377667b8 | ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb | NULL | 891568578 | YWJjZA== | 0x616263 | 1,234,567.89 | -123 | 167772161 | 10.0.0.1
SELECT LENGTH(UUID()), UUID() = UUID(), IS_UUID(UUID()), UUID_TO_BIN('6ccd780c-baba-1026-9564-5b8c656024db', 1), BIN_TO_UUID(UUID_TO_BIN('6ccd780c-baba-1026-9564-5b8c656024db', 1), 1);
: LENGTH(UUID()) integer | UUID() = UUID() integer | IS_UUID(UUID()) integer | UUID_TO_BIN('6ccd780c-baba-1026-9564-5b8c656024db', 1) binary | BIN_TO_UUID(UUID_TO_BIN('6ccd780c-baba-1026-9564-5b8c656024db', 1), 1) text
| 36 | 0 | 1 | 0x1026baba6ccd780c95645b8c656024db | 6ccd780c-baba-1026-9564-5b8c656024db
SELECT 'a' = 'A', 'é' = 'E', 'ß' = 'ss', 'a' = 'a ', 'a' < 'B', 'Z' < 'é', BINARY 'a' = 'A', 'a' = 'A' COLLATE utf8mb4_bin, 'a' COLLATE utf8mb4_0900_as_cs = 'A', 'я' = 'Я', '😀' = '😁' AS faces, '_' < '0';
: 'a' = 'A' integer | 'é' = 'E' integer | 'ß' = 'ss' integer | 'a' = 'a ' integer | 'a' < 'B' integer | 'Z' < 'é' integer | BINARY 'a' = 'A' integer | 'a' = 'A' COLLATE utf8mb4_bin integer | 'a' COLLATE utf8mb4_0900_as_cs = 'A' integer | 'я' = 'Я' integer | faces integer | '_' < '0' integer
| 1 | 1 | 1 | 0 | 1 | 0 | 0 | 0 | 0 | 1 | 0 | 1
SELECT 'a' COLLATE nope;
! 1273
SELECT 'abc' LIKE 'A%', 'é' LIKE 'E', 'e' LIKE 'É', 'abc' LIKE '_B_', 'a%' LIKE 'a\%', 'ab' LIKE 'a|%' ESCAPE '|', 'abc' LIKE BINARY 'A%', 'é' LIKE BINARY '__', 10 LIKE '1%', 'a ' LIKE 'a', 'a\\' LIKE 'a\\', NULL LIKE 'a', 'a' NOT LIKE 'b';
: 'abc' LIKE 'A%' integer | 'é' LIKE 'E' integer | 'e' LIKE 'É' integer | 'abc' LIKE '_B_' integer | 'a%' LIKE 'a\%' integer | "'ab' LIKE 'a|%' ESCAPE '|'" integer | 'abc' LIKE BINARY 'A%' integer | 'é' LIKE BINARY '__' integer | 10 LIKE '1%' integer | 'a ' LIKE 'a' integer | 'a\\' LIKE 'a\\' integer | NULL LIKE 'a' integer | 'a' NOT LIKE 'b' integer
| 1 | 1 | 1 | 1 | 1 | 0 | 0 | 1 | 1 | 0 | 1 | NULL | 1
SELECT 'abc' REGEXP '^A', 'abc' NOT RLIKE 'x|y', REGEXP_LIKE('abc', 'B', 'c'), REGEXP_LIKE('a1', '[[:alpha:]]\\d'), REGEXP_LIKE('a\nb', '^b', 'm'), REGEXP_SUBSTR('a1 b22', '[0-9]+', 1, 2), REGEXP_INSTR('éab', 'b'), REGEXP_REPLACE('a-b-c', '(\\w)-', '$1x'), REGEXP_REPLACE('aaa', 'a', 'b', 1, 2);
: 'abc' REGEXP '^A' integer | "'abc' NOT RLIKE 'x|y'" integer | REGEXP_LIKE('abc', 'B', 'c') integer | REGEXP_LIKE('a1', '[[:alpha:]]\\d') integer | REGEXP_LIKE('a\nb', '^b', 'm') integer | REGEXP_SUBSTR('a1 b22', '[0-9]+', 1, 2) text | REGEXP_INSTR('éab', 'b') integer | REGEXP_REPLACE('a-b-c', '(\\w)-', '$1x') text | REGEXP_REPLACE('aaa', 'a', 'b', 1, 2) text
| 1 | 1 | 0 | 1 | 1 | 22 | 3 | axbxc | aba
CREATE TABLE words (id int PRIMARY KEY, w varchar(10), c char(4), exact varchar(10) COLLATE utf8mb4_0900_bin, b varbinary(10), e enum('small', 'large', 'Medium'), KEY (w));
= 0
INSERT INTO words VALUES (1, 'apple', 'x ', 'apple', 'apple', 'large'), (2, 'Apple', 'X', 'Apple', 'Apple', 'SMALL'), (3, 'Äpple', 'y', 'Äpple', x'ff', 3), (4, 'banana', '', 'banana', '', 'small'), (5, NULL, NULL, NULL, NULL, NULL), (6, 'Cherry', 'Y', 'Cherry', 'c', 'medium');
= 6
SELECT * FROM words;
: id integer | w text | c text | exact text | b binary | e text
| 1 | apple | x | apple | 0x6170706c65 | large
| 2 | Apple | X | Apple | 0x4170706c65 | small
| 3 | Äpple | y | Äpple | 0xff | Medium
| 4 | banana | "" | banana | 0x | small
| 5 | NULL | NULL | NULL | NULL | NULL
| 6 | Cherry | Y | Cherry | 0x63 | Medium
SELECT id FROM words WHERE w = 'APPLE';
: id integer
| 1
| 2
| 3
SELECT id FROM words WHERE w > 'b' AND w <= 'CHERRY';
: id integer
| 4
| 6
SELECT id FROM words WHERE w IN ('BANANA', 'cherry');
: id integer
| 4
| 6
SELECT id FROM words WHERE exact = 'apple' OR b = 'Apple';
: id integer
| 1
| 2
SELECT id FROM words WHERE c = 'x';
: id integer
| 1
| 2
SELECT id, w = exact, UPPER(w) = w, CONCAT(exact, '') = 'APPLE', exact COLLATE utf8mb4_0900_ai_ci = 'APPLE', LENGTH(c), w LIKE 'a%', exact LIKE 'a%' FROM words;
: id integer | w = exact integer | UPPER(w) = w integer | CONCAT(exact, '') = 'APPLE' integer | exact COLLATE utf8mb4_0900_ai_ci = 'APPLE' integer | LENGTH(c) integer | w LIKE 'a%' integer | exact LIKE 'a%' integer
| 1 | 1 | 1 | 0 | 1 | 1 | 1 | 1
| 2 | 1 | 1 | 0 | 1 | 1 | 1 | 0
| 3 | 1 | 1 | 0 | 1 | 1 | 1 | 0
| 4 | 1 | 1 | 0 | 0 | 0 | 0 | 0
| 5 | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 6 | 1 | 1 | 0 | 0 | 1 | 0 | 0
SELECT w FROM words ORDER BY w, id;
: w text
| NULL
| apple
| Apple
| Äpple
| banana
| Cherry
SELECT w FROM words ORDER BY w DESC, id DESC LIMIT 3;
: w text
| Cherry
| banana
| Äpple
SELECT exact FROM words ORDER BY exact;
: exact text
| NULL
| Apple
| Cherry
| apple
| banana
| Äpple
SELECT e, e + 0, e = 'LARGE', e = 2, e < 'n' FROM words ORDER BY e, id;
: e text | e + 0 double | e = 'LARGE' integer | e = 2 integer | e < 'n' integer
| NULL | NULL | NULL | NULL | NULL
| small | 1 | 0 | 0 | 0
| small | 1 | 0 | 0 | 0
| large | 2 | 1 | 1 | 1
| Medium | 3 | 0 | 0 | 1
| Medium | 3 | 0 | 0 | 1
SELECT UPPER(c), COUNT(*), MIN(e) FROM words GROUP BY c;
: UPPER(c) text | COUNT(*) integer | MIN(e) text
| X | 2 | large
| Y | 2 | Medium
| "" | 1 | small
| NULL | 1 | NULL
SELECT COUNT(DISTINCT w), COUNT(DISTINCT exact), COUNT(DISTINCT w, c), MAX(w), MAX(exact), MIN(exact), MAX(b) FROM words;
: COUNT(DISTINCT w) integer | COUNT(DISTINCT exact) integer | COUNT(DISTINCT w, c) integer | MAX(w) text | MAX(exact) text | MIN(exact) text | MAX(b) binary
| 3 | 5 | 4 | Cherry | Äpple | Apple | 0xff
SELECT COUNT(*) FROM (SELECT DISTINCT w FROM words) d;
: COUNT(*) integer
| 4
SELECT a.id, b.id FROM words a JOIN words b ON a.w = b.w AND a.id < b.id;
: id integer | id integer
| 1 | 2
| 1 | 3
| 2 | 3
SELECT id FROM words WHERE w IN (SELECT UPPER(w) FROM words WHERE id > 3);
: id integer
| 4
| 6
SELECT 'a' UNION SELECT 'A' UNION SELECT 'b';
: a text
| a
| b
SELECT w FROM words WHERE id > 3 INTERSECT SELECT UPPER(w) FROM words WHERE id > 4;
: w text
| NULL
| Cherry
SELECT w FROM words WHERE id > 2 EXCEPT SELECT 'APPLE';
: w text
| banana
| NULL
| Cherry
SELECT id, RANK() OVER (ORDER BY w), COUNT(*) OVER (PARTITION BY c) FROM words;
: id integer | RANK() OVER (ORDER BY w) integer | COUNT(*) OVER (PARTITION BY c) integer
| 5 | 1 | 1
| 4 | 5 | 1
| 1 | 2 | 2
| 2 | 2 | 2
| 3 | 2 | 2
| 6 | 6 | 2
SELECT GROUP_CONCAT(w ORDER BY id DESC SEPARATOR '; '), GROUP_CONCAT(DISTINCT e), GROUP_CONCAT(id, c ORDER BY 1), GROUP_CONCAT(DISTINCT id DIV 2 ORDER BY id DIV 2 DESC), GROUP_CONCAT(b ORDER BY id) FROM words;
: GROUP_CONCAT(w ORDER BY id DESC SEPARATOR '; ') text | GROUP_CONCAT(DISTINCT e) text | GROUP_CONCAT(id, c ORDER BY 1) text | GROUP_CONCAT(DISTINCT id DIV 2 ORDER BY id DIV 2 DESC) text | GROUP_CONCAT(b ORDER BY id) binary
| Cherry; banana; Äpple; Apple; apple | small,large,Medium | 1x,2X,3y,4,6Y | 3,2,1,0 | 0x6170706c652c4170706c652cff2c2c63
-- The order of ASCII.
WITH RECURSIVE codes (n) AS (SELECT 32 UNION ALL SELECT n + 1 FROM codes WHERE n < 126) SELECT GROUP_CONCAT(CHAR(n USING utf8mb4) ORDER BY CHAR(n USING utf8mb4), n SEPARATOR '') AS chars FROM codes;
: chars text
| " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789AaBbCcDdEeFfGgHhIiJjKkLlMmNnOoPpQqRrSsTtUuVvWwXxYyZz"
-- An accent that is ignored takes a text off the fast path for ASCII. Both paths must give one key.
WITH RECURSIVE codes (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM codes WHERE n < 127), pairs (p) AS (SELECT CHAR(a.n, b.n USING utf8mb4) FROM codes a, codes b) SELECT COUNT(*) AS same FROM pairs WHERE p = CONCAT(p, _utf8mb4 x'cc81');
: same integer
| 16384
