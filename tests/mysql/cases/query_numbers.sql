-- Arithmetic, conversions between numbers and text, and casts.
SELECT 7 / 2, 1 / 3, 2.50 / 3, 1 / 3 * 3, 1 / 3 = 0.3333, 1 / 3 + 0e0, 1 / 3 / 3, 7e0 / 2, '7' / 2, -1 / 3, 2 / 3;
: 7 / 2 decimal | 1 / 3 decimal | 2.50 / 3 decimal | 1 / 3 * 3 decimal | 1 / 3 = 0.3333 integer | 1 / 3 + 0e0 double | 1 / 3 / 3 decimal | 7e0 / 2 double | '7' / 2 double | -1 / 3 decimal | 2 / 3 decimal
| 3.5000 | 0.3333 | 0.833333 | 1.0000 | 0 | 0.333333333 | 0.11111111 | 3.5 | 3.5 | -0.3333 | 0.6667
SELECT 7 DIV 2, -7 DIV 2, 7.9 DIV 2.1, '7' DIV '2', 7 % 3, -7 % 3, 7 % -3, 7.5 % 2, MOD(7e0, 2.5), -9223372036854775808 % -1;
: 7 DIV 2 integer | -7 DIV 2 integer | 7.9 DIV 2.1 integer | '7' DIV '2' integer | 7 % 3 integer | -7 % 3 integer | 7 % -3 integer | 7.5 % 2 decimal | MOD(7e0, 2.5) double | -9223372036854775808 % -1 integer
| 3 | -3 | 3 | 3 | 1 | -1 | 1 | 1.5 | 2 | 0
SELECT 1 / 0, 1 DIV 0, 1 % 0, 1e0 / 0, 1.0 % 0, NULL + 1, NULL / 0;
: 1 / 0 decimal | 1 DIV 0 integer | 1 % 0 integer | 1e0 / 0 double | 1.0 % 0 decimal | NULL + 1 double | NULL / 0 double
| NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT 1.5 + 1.25, 1.5 * 1.25, 1.50 - 1, 2 * 1e0, TRUE + TRUE, (1 < 2) * 5, -TRUE, - '5', -(1.50), 2147483647 + 1;
: 1.5 + 1.25 decimal | 1.5 * 1.25 decimal | 1.50 - 1 decimal | 2 * 1e0 double | TRUE + TRUE integer | (1 < 2) * 5 integer | -TRUE integer | - '5' double | -(1.50) decimal | 2147483647 + 1 integer
| 2.75 | 1.875 | 0.50 | 2 | 2 | 5 | -1 | -5 | -1.50 | 2147483648
SELECT '12abc' + 1, 'abc' + 1, '' + 1, ' 1.5e1x' + 0, '1' + '2', '.5' * 2, '-' + 0, '1e' + 0;
: '12abc' + 1 double | 'abc' + 1 double | '' + 1 double | ' 1.5e1x' + 0 double | '1' + '2' double | '.5' * 2 double | '-' + 0 double | '1e' + 0 double
| 13 | 1 | 1 | 15 | 3 | 1 | 0 | 1
SELECT 9223372036854775807 + 1;
! 1690
SELECT -9223372036854775808 DIV -1;
! 1690
SELECT 18446744073709551615 + 1;
! 1690
SELECT CAST(1 AS UNSIGNED) - 2;
! 1690
SELECT 1e308 * 10;
! 1690
SELECT 18446744073709551615 - 1, 9223372036854775808 + -1, 18446744073709551615 DIV 2, 18446744073709551615 % 10, 18446744073709551615 > -1;
: 18446744073709551615 - 1 integer | 9223372036854775808 + -1 integer | 18446744073709551615 DIV 2 integer | 18446744073709551615 % 10 integer | 18446744073709551615 > -1 integer
| 18446744073709551614 | 9223372036854775807 | 9223372036854775807 | 5 | 1
SELECT 5 & 3, 5 | 3, 5 ^ 3, ~0, 1 << 63, 1 << 64, -1 >> 60, -1 & 255, 1.6 | 0, '7' & 3, BIT_COUNT(255), NULL & 1;
: 5 & 3 integer | "5 | 3" integer | 5 ^ 3 integer | ~0 integer | 1 << 63 integer | 1 << 64 integer | -1 >> 60 integer | -1 & 255 integer | "1.6 | 0" integer | '7' & 3 integer | BIT_COUNT(255) integer | NULL & 1 integer
| 1 | 7 | 6 | 18446744073709551615 | 9223372036854775808 | 0 | 15 | 255 | 2 | 3 | 8 | NULL
SELECT 1 = '1', 1 = '1.0', 0 = 'a', '1' = '1.0', 10 > '9', '10' > '9', 1.0 = 1, 0.1e0 = 0.1, x'31' = '1', x'31' = 49, NULL = NULL;
: 1 = '1' integer | 1 = '1.0' integer | 0 = 'a' integer | '1' = '1.0' integer | 10 > '9' integer | '10' > '9' integer | 1.0 = 1 integer | 0.1e0 = 0.1 integer | x'31' = '1' integer | x'31' = 49 integer | NULL = NULL integer
| 1 | 1 | 1 | 0 | 1 | 0 | 1 | 1 | 1 | 1 | NULL
SELECT NULL <=> NULL, 1 <=> NULL, 1 <=> 1, 'a' <=> 'A', (1, NULL) <=> (1, NULL), (1, 2) < (1, 3), (1, 2) IN ((1, 2), (3, 4));
: NULL <=> NULL integer | 1 <=> NULL integer | 1 <=> 1 integer | 'a' <=> 'A' integer | (1, NULL) <=> (1, NULL) integer | (1, 2) < (1, 3) integer | (1, 2) IN ((1, 2), (3, 4)) integer
| 1 | 0 | 1 | 1 | 1 | 1 | 1
SELECT 2 IN (1, 2), 2 IN ('1', '2'), 'a' IN (0, 5), 3 IN (1, NULL), 1 NOT IN (2, 3), 2 IN (1.5, 2.0), 2 BETWEEN 1 AND '3', NULL IN (1, 2);
: 2 IN (1, 2) integer | 2 IN ('1', '2') integer | 'a' IN (0, 5) integer | 3 IN (1, NULL) integer | 1 NOT IN (2, 3) integer | 2 IN (1.5, 2.0) integer | 2 BETWEEN 1 AND '3' integer | NULL IN (1, 2) integer
| 1 | 1 | 1 | NULL | 1 | 1 | 1 | NULL
SELECT 2 IS TRUE, 0 IS FALSE, NULL IS UNKNOWN, NULL IS NOT TRUE, 'a' IS FALSE, NOT 0.5, NOT 'x', 0.1 AND 1, NULL OR 1, NULL AND 0, NULL XOR 1;
: 2 IS TRUE integer | 0 IS FALSE integer | NULL IS UNKNOWN integer | NULL IS NOT TRUE integer | 'a' IS FALSE integer | NOT 0.5 integer | NOT 'x' integer | 0.1 AND 1 integer | NULL OR 1 integer | NULL AND 0 integer | NULL XOR 1 integer
| 1 | 1 | 1 | 1 | 1 | 0 | 1 | 1 | 1 | 0 | NULL
SELECT CAST('12.7' AS SIGNED), CAST(12.5 AS SIGNED), CAST(12.5e0 AS SIGNED), CAST(-1 AS UNSIGNED), CAST(18446744073709551615 AS SIGNED), CONVERT('x', UNSIGNED INTEGER);
: CAST('12.7' AS SIGNED) integer | CAST(12.5 AS SIGNED) integer | CAST(12.5e0 AS SIGNED) integer | CAST(-1 AS UNSIGNED) integer | CAST(18446744073709551615 AS SIGNED) integer | CONVERT('x', UNSIGNED INTEGER) integer
| 12 | 13 | 12 | 18446744073709551615 | -1 | 0
SELECT CAST(1.005 AS DECIMAL(5, 2)), CAST('1e2' AS DECIMAL), CAST(1000 AS DECIMAL(3, 1)), CAST(1 / 3 AS DECIMAL(12, 10)), CAST(1 AS DOUBLE), CAST(NULL AS SIGNED);
: CAST(1.005 AS DECIMAL(5, 2)) decimal | CAST('1e2' AS DECIMAL) decimal | CAST(1000 AS DECIMAL(3, 1)) decimal | CAST(1 / 3 AS DECIMAL(12, 10)) decimal | CAST(1 AS DOUBLE) double | CAST(NULL AS SIGNED) integer
| 1.01 | 100 | 99.9 | 0.3333333330 | 1 | NULL
SELECT CAST(12 AS CHAR), CAST(1.50 AS CHAR), CAST('abcdef' AS CHAR(3)), CAST('ab' AS BINARY(3)), BINARY 12, CAST(1 / 3 AS CHAR), CONVERT(x'c3a9' USING utf8mb4);
: CAST(12 AS CHAR) text | CAST(1.50 AS CHAR) text | CAST('abcdef' AS CHAR(3)) text | CAST('ab' AS BINARY(3)) binary | BINARY 12 binary | CAST(1 / 3 AS CHAR) text | CONVERT(x'c3a9' USING utf8mb4) text
| 12 | 1.50 | abc | 0x616200 | 0x3132 | 0.3333 | é
SELECT CAST(1 AS DECIMAL(70, 2));
! 1426
SELECT CAST(1 AS INT);
! 1064
SELECT ABS(-2), ABS(-2.50), ABS('-2'), SIGN(-0.1), CEIL(1.2), FLOOR(-1.2e0), CEILING(3), FLOOR('1.5') + 0;
: ABS(-2) integer | ABS(-2.50) decimal | ABS('-2') double | SIGN(-0.1) integer | CEIL(1.2) integer | FLOOR(-1.2e0) double | CEILING(3) integer | FLOOR('1.5') + 0 double
| 2 | 2.50 | 2 | -1 | 2 | -2 | 3 | 1
SELECT ROUND(2.5), ROUND(2.5e0), ROUND(-2.5), ROUND(1.256, 2), ROUND(1.5, 3), ROUND(1250, -2), ROUND(1256.5, -1), ROUND(1.005e0, 2), ROUND(2 / 3, 2), ROUND(NULL);
: ROUND(2.5) decimal | ROUND(2.5e0) double | ROUND(-2.5) decimal | ROUND(1.256, 2) decimal | ROUND(1.5, 3) decimal | ROUND(1250, -2) integer | ROUND(1256.5, -1) decimal | ROUND(1.005e0, 2) double | ROUND(2 / 3, 2) decimal | ROUND(NULL) double
| 3 | 2 | -3 | 1.26 | 1.5 | 1300 | 1260 | 1 | 0.67 | NULL
SELECT TRUNCATE(1.999, 1), TRUNCATE(-1.999, 0), TRUNCATE(122, -2), TRUNCATE(1.99e0, 1);
: TRUNCATE(1.999, 1) decimal | TRUNCATE(-1.999, 0) decimal | TRUNCATE(122, -2) integer | TRUNCATE(1.99e0, 1) double
| 1.9 | -1 | 100 | 1.9
SELECT POW(2, 10), SQRT(16), SQRT(-1), EXP(0), LN(1), LN(0), LOG(2, 8), LOG(1, 8), LOG2(8), LOG10(1000), SIN(0), COS(0), ATAN(0), ATAN2(0, 1), ACOS(2), DEGREES(PI()), RADIANS(180);
: POW(2, 10) double | SQRT(16) double | SQRT(-1) double | EXP(0) double | LN(1) double | LN(0) double | LOG(2, 8) double | LOG(1, 8) double | LOG2(8) double | LOG10(1000) double | SIN(0) double | COS(0) double | ATAN(0) double | ATAN2(0, 1) double | ACOS(2) double | DEGREES(PI()) double | RADIANS(180) double
| 1024 | 4 | NULL | 1 | 0 | NULL | 3 | NULL | 3 | 3 | 0 | 1 | 0 | 0 | NULL | 180 | 3.141592653589793
SELECT RAND() BETWEEN 0 AND 1, GREATEST(1, 2.5, 2), LEAST(3, 2e0), GREATEST(1, NULL), GREATEST('a', 'B'), LEAST('10', '9');
: RAND() BETWEEN 0 AND 1 integer | GREATEST(1, 2.5, 2) decimal | LEAST(3, 2e0) double | GREATEST(1, NULL) integer | GREATEST('a', 'B') text | LEAST('10', '9') text
| 1 | 2.5 | 2 | NULL | B | 10
SELECT IF(1, 1, 2.50), IF(0, 1, 'a'), IF(NULL, 1, 2), IF('0.0', 'y', 'n'), IFNULL(NULL, 2), IFNULL(1, 2.50), COALESCE(NULL, NULL), COALESCE(1, 2e0), NULLIF(1, 1), NULLIF('a', 'A'), ISNULL(1 / 0);
: IF(1, 1, 2.50) decimal | IF(0, 1, 'a') text | IF(NULL, 1, 2) integer | IF('0.0', 'y', 'n') text | IFNULL(NULL, 2) integer | IFNULL(1, 2.50) decimal | COALESCE(NULL, NULL) null | COALESCE(1, 2e0) double | NULLIF(1, 1) integer | NULLIF('a', 'A') text | ISNULL(1 / 0) integer
| 1 | a | 2 | n | 2 | 1.00 | NULL | 1 | NULL | NULL | 1
SELECT CASE 2 WHEN 1 THEN 'one' WHEN '2' THEN 2 END a, CASE WHEN 0 THEN 1 END b, CASE 'A' WHEN 'a' THEN 1.5 ELSE 1 END c, CASE NULL WHEN NULL THEN 1 ELSE 0 END d;
: a text | b integer | c decimal | d integer
| 2 | NULL | 1.5 | 0
CREATE TABLE n (id int PRIMARY KEY, u int unsigned, big bigint unsigned, d decimal(8, 2), f float, g double, flag bool, bits bit(10), y year);
= 0
INSERT INTO n VALUES (1, 1, 18446744073709551615, 1.25, 0.1, 0.1, TRUE, b'1000000001', 2024), (2, 4294967295, 5, -3, 1234567, 1e20, 0, 3, 99), (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
= 3
SELECT * FROM n;
: id integer | u integer | big integer | d decimal | f float | g double | flag integer | bits bit | y year
| 1 | 1 | 18446744073709551615 | 1.25 | 0.1 | 0.1 | 1 | 0x0201 | 2024
| 2 | 4294967295 | 5 | -3.00 | 1234570 | 1e20 | 0 | 0x0003 | 1999
| 3 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT u + 1, u * u, big DIV 2, d * d, d / 3, f + 0, f = 0.1, g = 0.1, flag + 1, bits + 0, y + 1, -u FROM n;
: u + 1 integer | u * u integer | big DIV 2 integer | d * d decimal | d / 3 decimal | f + 0 double | f = 0.1 integer | g = 0.1 integer | flag + 1 integer | bits + 0 integer | y + 1 integer | -u integer
| 2 | 1 | 9223372036854775807 | 1.5625 | 0.416667 | 0.10000000149011612 | 0 | 1 | 2 | 513 | 2025 | -1
| 4294967296 | 18446744065119617025 | 2 | 9.0000 | -1.000000 | 1234567 | 0 | 0 | 1 | 3 | 2000 | -4294967295
| NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
SELECT u - 2 FROM n WHERE id = 1;
! 1690
SELECT id FROM n WHERE id = '2' OR id = 1.0;
: id integer
| 1
| 2
SELECT id FROM n WHERE id > 1.5 AND id <= '3.5';
: id integer
| 2
| 3
SELECT id FROM n WHERE id IN ('1', '2.5', '3x');
: id integer
| 1
| 3
SELECT id, id = 1.5, id <> 1.5, NOT id < 2.5, big = '18446744073709551615', big = 18446744073709551614 FROM n;
: id integer | id = 1.5 integer | id <> 1.5 integer | NOT id < 2.5 integer | big = '18446744073709551615' integer | big = 18446744073709551614 integer
| 1 | 0 | 1 | 0 | 1 | 0
| 2 | 0 | 1 | 0 | 0 | 0
| 3 | 0 | 1 | 1 | NULL | NULL
SELECT id FROM n WHERE flag;
: id integer
| 1
SELECT SUM(id), AVG(id), SUM(d), AVG(d), SUM(g), AVG(f), SUM(big), MIN(u), MAX(big), SUM(flag), SUM(id > 1), SUM('2'), AVG(DISTINCT id DIV 2), SUM(d / 3) FROM n;
: SUM(id) decimal | AVG(id) decimal | SUM(d) decimal | AVG(d) decimal | SUM(g) double | AVG(f) double | SUM(big) decimal | MIN(u) integer | MAX(big) integer | SUM(flag) decimal | SUM(id > 1) decimal | SUM('2') double | AVG(DISTINCT id DIV 2) decimal | SUM(d / 3) decimal
| 6 | 2.0000 | -1.75 | -0.875000 | 1e20 | 617283.5500000007 | 18446744073709551620 | 1 | 18446744073709551615 | 1 | 2 | 6 | 0.5000 | -0.583333
SELECT BIT_AND(id), BIT_OR(id), BIT_XOR(id), STD(id), VAR_SAMP(id), VARIANCE(id) FROM n;
: BIT_AND(id) integer | BIT_OR(id) integer | BIT_XOR(id) integer | STD(id) double | VAR_SAMP(id) double | VARIANCE(id) double
| 0 | 3 | 0 | 0.816496580927726 | 1 | 0.6666666666666666
SELECT COUNT(*), SUM(id), AVG(id), MIN(d), BIT_AND(id), GROUP_CONCAT(id), JSON_ARRAYAGG(id) FROM n WHERE 0;
: COUNT(*) integer | SUM(id) decimal | AVG(id) decimal | MIN(d) decimal | BIT_AND(id) integer | GROUP_CONCAT(id) text | JSON_ARRAYAGG(id) json
| 0 | NULL | NULL | NULL | 18446744073709551615 | NULL | NULL
