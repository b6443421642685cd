-- Encryption, compression, seeded numbers, and functions with a syntax of their own.
SELECT AES_ENCRYPT('text', 'key') a, AES_ENCRYPT('', '') b, AES_ENCRYPT('exactly 16 bytes', 'a key of more than sixteen bytes') c, AES_ENCRYPT(NULL, 'k') d, AES_ENCRYPT('text', 'key', '1234567890123456') e;
: a binary | b binary | c binary | d binary | e binary
| 0x15e36637363712fc2e699b9c95b75393 | 0x0143db63ee66b0cdff9f69917680151e | 0xaeaa78fc6502ed75a30193cfccd3f11a1f03973ae7b867d6d9ffb10b4931ab41 | NULL | 0x15e36637363712fc2e699b9c95b75393
SELECT AES_DECRYPT(0x15E36637363712FC2E699B9C95B75393, 'key') a, AES_DECRYPT(0x15E36637363712FC2E699B9C95B75393, 'wrong') b, AES_DECRYPT('x', 'k') c, AES_DECRYPT('', 'k') d, AES_DECRYPT(AES_ENCRYPT(REPEAT('é', 50), 7), 7) = REPEAT('é', 50) e;
: a binary | b binary | c binary | d binary | e integer
| 0x74657874 | NULL | NULL | NULL | 1
SELECT UNCOMPRESS(0x14000000789C4B4CC404004FA60795) a, COMPRESS('') b, UNCOMPRESS('') c, LEFT(COMPRESS('hello'), 6) d, MD5(UNCOMPRESS(COMPRESS(REPEAT('abc', 100000)))) e, LENGTH(COMPRESS(REPEAT('a', 1000))) < 50 f;
: a binary | b binary | c binary | d binary | e text | f integer
| 0x6161616161616161616161616161616161616161 | 0x | 0x | 0x05000000789c | 738099772b5a9e6727a93949be623917 | 1
SELECT UNCOMPRESS('x') a, UNCOMPRESS('abcdefgh') b, UNCOMPRESS(0x02000000789C4B4CC404004FA60795) c, UNCOMPRESS(0x14000000789C4B4CC4) d, UNCOMPRESSED_LENGTH(COMPRESS('abc')) e, UNCOMPRESSED_LENGTH('') f, UNCOMPRESSED_LENGTH('ab') g;
: a binary | b binary | c binary | d binary | e integer | f integer | g integer
| NULL | NULL | NULL | NULL | 3 | 0 | 0
SELECT INTERVAL(23, 1, 15, 17, 30) a, INTERVAL(NULL, 1) b, INTERVAL(1, NULL, 0, 2) c, INTERVAL('10', 1, 10, 100) + 1 d, INTERVAL((1), 1.5) e, DATE '2024-01-01' + INTERVAL (IF(1, 2, 3)) DAY f;
: a integer | b integer | c integer | d integer | e integer | f date
| 3 | -1 | 2 | 3 | 0 | 2024-01-03
SELECT 'Robert' SOUNDS LIKE 'Rupert', 'a' SOUNDS LIKE 'b' AS b, NULL SOUNDS LIKE 'a' c;
: 'Robert' SOUNDS LIKE 'Rupert' integer | b integer | c integer
| 1 | 0 | NULL
SELECT GET_FORMAT(DATE, 'EUR') a, GET_FORMAT(DATETIME, 'usa') b, GET_FORMAT(TIME, 'USA') c, GET_FORMAT(TIMESTAMP, 'internal') d, GET_FORMAT(TIME, 'x') e, DATE_FORMAT('2024-02-03', GET_FORMAT(DATE, 'JIS')) f;
: a text | b text | c text | d text | e text | f text
| %d.%m.%Y | %Y-%m-%d %H.%i.%s | %h:%i:%s %p | %Y%m%d%H%i%s | NULL | 2024-02-03
SELECT UUID_SHORT() < UUID_SHORT() a, UUID_SHORT() > 1 << 55 b;
: a integer | b integer
| 1 | 1
SELECT RAND(1), RAND(0), RAND(NULL), RAND(-1), RAND(1.6), RAND('5'), RAND(1) again;
: RAND(1) double | RAND(0) double | RAND(NULL) double | RAND(-1) double | RAND(1.6) double | RAND('5') double | again double
| 0.40540353712197724 | 0.15522042769493574 | 0.15522042769493574 | 0.9050373219931845 | 0.6555866465490187 | 0.40613597483014313 | 0.40540353712197724
CREATE TABLE t (id int PRIMARY KEY);
= 0
INSERT INTO t VALUES (1), (2), (3), (4), (5);
= 5
SELECT id, RAND(3), RAND(id) FROM t;
: id integer | RAND(3) double | RAND(id) double
| 1 | 0.9057697559760601 | 0.40540353712197724
| 2 | 0.37307905813034536 | 0.6555866465490187
| 3 | 0.14808605345719125 | 0.9057697559760601
| 4 | 0.6211931236285653 | 0.15595286540310166
| 5 | 0.6617074885048974 | 0.40613597483014313
SELECT id FROM t ORDER BY RAND(42);
: id integer
| 2
| 4
| 5
| 1
| 3
SELECT id FROM t ORDER BY RAND(42) LIMIT 2, 2;
: id integer
| 5
| 1
-- A value can read the columns of its own row.
CREATE TABLE v (a int AUTO_INCREMENT PRIMARY KEY, b int DEFAULT 7, c int, d int NOT NULL, e varchar(5) NOT NULL);
= 0
INSERT INTO v (b, c, d, e) VALUES (b + 1, b * 2, d + a, CONCAT(e, 'x'));
= 1 id 1
INSERT INTO v (c, d, e) VALUES (b, v.c, 'y'), (1.6, c, c IS NULL);
= 2 id 2
INSERT INTO v SET d = 2, c = d + 1, e = c + d, b = b + c;
= 1 id 4
INSERT INTO v (d, e) VALUES (missing, '');
! 1054
SELECT * FROM v;
: a integer | b integer | c integer | d integer | e text
| 1 | 8 | 16 | 0 | x
| 2 | 7 | 7 | 7 | y
| 3 | 7 | 2 | 2 | 0
| 4 | 10 | 3 | 2 | 5
