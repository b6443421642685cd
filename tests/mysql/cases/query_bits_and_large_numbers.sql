-- A BIT is a number among numbers, and a binary string among strings.
CREATE TABLE b (a bit(8), w bit(16), l bit(64));
= 0
INSERT INTO b VALUES (65, 0x3132, 0x4142434445464748);
= 1
SELECT CONCAT(w, 'x') c, CAST(l AS CHAR) t, CHAR_LENGTH(w) n, ORD(a) o, LOWER(a) low, LPAD(a, 3, 'x') p, QUOTE(a) q, HEX(w) h, BIN(a) bin, OCT(a) oct, CONV(w, 10, 16) conv FROM b;
: c binary | t text | n integer | o integer | low binary | p binary | q text | h text | bin text | oct text | conv text
| 0x313278 | ABCDEFGH | 2 | 65 | 0x41 | 0x787841 | 'A' | 3132 | 1000001 | 101 | 3132
SELECT a LIKE 'A' x, a LIKE 'a' y, a = '65' e, LOCATE('A', a) at, STRCMP(a, 'A') s, CAST(w AS TIME) t, CONCAT(a + 0) n, CONCAT(ABS(l)) m FROM b;
: x integer | y integer | e integer | at integer | s integer | t time | n text | m text
| 1 | 0 | 1 | 1 | 0 | 00:00:12 | 65 | 4702394921427289928
SELECT IFNULL(a, 'x') x, IFNULL(a, 0) + 0 = 65 n, IF(a, a, NULL) i, GREATEST(a, '1') g FROM b;
: x binary | n integer | i bit | g binary
| 0x41 | 1 | 0x41 | 0x41
SELECT JSON_OBJECT('k', a) o, CAST(w AS JSON) j FROM b;
: o json | j json
| {"k": "base64:type16:QQ=="} | "\"base64:type16:MTI=\""
SELECT GROUP_CONCAT(a) g, CONCAT(MAX(w)) m FROM b;
: g binary | m binary
| 0x41 | 0x3132
SELECT a FROM b UNION SELECT w FROM b ORDER BY 1;
: a bit
| 0x0041
| 0x3132
CREATE TABLE s (v varchar(20), t text, y varbinary(20), o blob);
= 0
INSERT INTO s SELECT a, a, l, l FROM b;
= 1
SELECT * FROM s;
: v text | t text | y binary | o binary
| 65 | A | 0x34373032333934393231343237323839393238 | 0x4142434445464748
INSERT INTO b VALUES (1.5e0, 1.5, -1), ('', '12', TIME '00:00:05');
= 2
INSERT INTO b (a) VALUES (256);
! 1406
INSERT INTO b (a) VALUES (-1);
! 1406
INSERT INTO b (l) VALUES ('123456789');
! 1406
INSERT IGNORE INTO b (a, w) VALUES (-1, 'abc');
= 1
SELECT HEX(a), HEX(w), HEX(l) FROM b ORDER BY a;
: HEX(a) text | HEX(w) text | HEX(l) text
| 0 | 3132 | 30303A30303A3035
| 1 | 2 | FFFFFFFFFFFFFFFF
| 41 | 3132 | 4142434445464748
| FF | FFFF | NULL
-- A float keeps its sign when it is rounded to zero.
SELECT FORMAT(-0.1e0, 0) a, FORMAT(-0.1, 0) b, FORMAT('-0.001', 2) c, FORMAT(-123456.5e0, 0) d, FORMAT(0.1e0, 0) e;
: a text | b text | c text | d text | e text
| -0 | 0 | -0.00 | -123,456 | 0
-- An integer compares with a text as a float, unless it is a column.
CREATE TABLE n (i bigint, u bigint unsigned, d decimal(30, 0));
= 0
INSERT INTO n VALUES (9007199254740993, 18446744073709551615, 9007199254740993);
= 1
SELECT i = '9007199254740992' a, i + 0 = '9007199254740992' b, 9007199254740993 = '9007199254740992' c, u = '18446744073709551614' d, u + 0 = '18446744073709551614' e FROM n;
: a integer | b integer | c integer | d integer | e integer
| 0 | 1 | 1 | 0 | 1
SELECT i IN ('9007199254740992', '1') a, i + 0 IN ('9007199254740992', '1') b, i BETWEEN '1' AND '9007199254740992' c FROM n;
: a integer | b integer | c integer
| 0 | 1 | 0
SELECT d = '9007199254740992' a, d + 0 > '9007199254740992' b, d IN ('9007199254740992', '1') c, 9007199254740993.0 = '9007199254740992' e FROM n;
: a integer | b integer | c integer | e integer
| 0 | 1 | 1 | 1
SELECT x = '9007199254740993' a, x = '9007199254740992' b FROM (SELECT i x FROM n UNION SELECT MAX(i) FROM n) q;
: a integer | b integer
| 1 | 0
-- An aggregate, a subquery and the operand of CASE or FIELD are no columns.
SELECT MAX(i) = '9007199254740992' a, MIN(i) = 9007199254740992e0 b, MAX(i) IN ('9007199254740993', 1) c, SUM(i) = '9007199254740992' d, SUM(i) IN ('9007199254740992', 1) e, MAX(i) BETWEEN '1' AND 9007199254740992 f FROM n;
: a integer | b integer | c integer | d integer | e integer | f integer
| 1 | 1 | 1 | 0 | 1 | 1
SELECT (SELECT i FROM n) = '9007199254740992' a, CASE i WHEN '9007199254740992' THEN 1 END b, CASE d WHEN '9007199254740992' THEN 1 END c, CASE i WHEN '9007199254740993' THEN 1 END d, FIELD(i, '9007199254740992') e FROM n;
: a integer | b integer | c integer | d integer | e integer
| 1 | 1 | 1 | 1 | 1
SELECT x = '9007199254740992' a FROM (SELECT MAX(i) x FROM n) q;
: a integer
| 0
-- A column rounds a constant to its type.
SELECT i = '9007199254740992.6' a, i > '9007199254740992.6' b, i = '9007199254740993.4' c, i = (SELECT '9007199254740992') d, d IN (SELECT '9007199254740992') e, u = 18446744073709551615e0 f FROM n;
: a integer | b integer | c integer | d integer | e integer | f integer
| 1 | 0 | 0 | 0 | 0 | 1
-- A search in an index is exact, even with a mixed list.
CREATE TABLE k (i bigint PRIMARY KEY, u bigint unsigned);
= 0
INSERT INTO k VALUES (9007199254740992, 9007199254740992), (9007199254740993, 9007199254740993), (5, 5), (6, 6), (7, 7);
= 5
SELECT u FROM k FORCE INDEX (PRIMARY) WHERE i IN ('9007199254740993', 1);
: u integer
| 9007199254740993
SELECT i FROM k WHERE u = 9007199254740992e0;
: i integer
| 9007199254740992
-- In a UNION with text, a BIT gives its digits.
SELECT a FROM b WHERE a = 65 UNION ALL SELECT 'x';
: a binary
| 0x3635
| 0x78
