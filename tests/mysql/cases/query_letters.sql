-- Where a collation decides what a letter is.
SELECT UPPER('iı' COLLATE utf8mb4_turkish_ci) a, LOWER('Iİ' COLLATE utf8mb4_turkish_ci) b, UCASE(CONVERT('iş' USING utf8mb3) COLLATE utf8mb3_turkish_ci) c, UPPER('iı') d, LOWER('Iİ') e;
: a text | b text | c text | d text | e text
| İI | ıi | İŞ | II | ii
SELECT UPPER('ßﬁǆŉა𐐨') a, LOWER('ΣΑΣẞ𐐀') b, UPPER('ßſµÿ𐐨' COLLATE utf8mb4_general_ci) c, LOWER('ẞӁ' COLLATE utf8mb4_unicode_ci) d, LOWER('ẞᎠ' COLLATE utf8mb4_unicode_520_ci) e, UPPER(CONVERT('ÿµšé' USING latin1)) f, LOWER(CONVERT('ŠÉ' USING latin1)) g;
: a text | b text | c text | d text | e text | f text | g text
| ßﬁǄŉა𐐀 | σασß𐐨 | ßSΜŸ𐐨 | ẞӂ | ßᎠ | ÿµšÉ | Šé
CREATE TABLE towns (name varchar(20) COLLATE utf8mb4_turkish_ci, big varchar(20) AS (UPPER(name)), KEY ((LOWER(name))));
= 0
INSERT INTO towns (name) VALUES ('izmir'), ('ISPARTA');
= 2
SELECT big, LOWER(name) FROM towns WHERE LOWER(name) COLLATE utf8mb4_bin IN ('izmir', 'ısparta') ORDER BY name;
: big text | LOWER(name) text
| ISPARTA | ısparta
| İZMİR | izmir
SELECT name, LOCATE('i', name), name LIKE 'i%', FIND_IN_SET('Izmir', name) FROM towns ORDER BY name;
: name text | LOCATE('i', name) integer | name LIKE 'i%' integer | FIND_IN_SET('Izmir', name) integer
| ISPARTA | 0 | 0 | 0
| izmir | 1 | 1 | 0
-- LOCATE compares parts of equal length.
SELECT LOCATE('e', 'café') a, LOCATE('é', 'cafe') b, LOCATE('ss', 'straße') c, INSTR('strasse', 'ß') d, LOCATE('È', 'café') e, LOCATE('E', 'cafe') f, LOCATE('b', 'ébB', 3) g, LOCATE('', 'abc', 4) h, LOCATE('', 'abc', 5) i, LOCATE('a', 'a', 0) j, POSITION('éa' IN 'eá') k, LOCATE(NULL, 'a') l;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer | l integer
| 0 | 0 | 5 | 5 | 4 | 4 | 3 | 4 | 0 | 0 | 1 | NULL
SELECT LOCATE('ss', 'straße' COLLATE utf8mb4_general_ci) a, LOCATE('a ', 'xab' COLLATE utf8mb4_general_ci) b, LOCATE('e', CONVERT('café' USING latin1)) c, LOCATE('é ', 'e  ' COLLATE utf8mb4_general_ci) d;
: a integer | b integer | c integer | d integer
| 0 | 0 | 4 | 0
SELECT FIND_IN_SET('e', 'a,é') a, FIND_IN_SET('ss', 'ß') b, FIND_IN_SET('a', 'a ,b' COLLATE utf8mb4_general_ci) c, FIND_IN_SET('', '') d, FIND_IN_SET('', 'a,') e;
: a integer | b integer | c integer | d integer | e integer
| 2 | 1 | 0 | 0 | 2
-- A recursive UNION.
WITH RECURSIVE r (s) AS (SELECT CAST('a' AS char(5)) UNION SELECT UPPER(s) FROM r) SELECT * FROM r;
: s text
| a
WITH RECURSIVE r (s, n) AS (SELECT CAST('a' AS char(5)) COLLATE utf8mb4_bin, CAST(NULL AS char(1)) UNION SELECT UPPER(s), n FROM r) SELECT * FROM r;
: s text | n text
| a | NULL
| A | NULL
WITH RECURSIVE r (n, s) AS (SELECT 1, 'é' UNION SELECT 1, 'E' UNION SELECT 1, NULL UNION SELECT LEAST(n + 1, 2), UPPER(s) FROM r) SELECT * FROM r ORDER BY n, s;
: n integer | s text
| 1 | NULL
| 1 | é
| 2 | NULL
| 2 | É
-- A user variable keeps the collation of its text.
CREATE TABLE tokens (token varchar(9) COLLATE utf8mb4_bin, old varchar(9) CHARSET latin1, loose varchar(9) COLLATE utf8mb4_unicode_ci);
= 0
INSERT INTO tokens VALUES ('abc', 'é', 'x');
= 1
SELECT token, old INTO @a, @b FROM tokens;
= 1
SET @c = 'abc' COLLATE utf8mb4_bin, @d = CAST('"a"' AS JSON), @e = 'abc', @f = (SELECT token FROM tokens), @g = 'x';
= 0
SELECT @h := token FROM tokens;
: @h := token text
| abc
SET @i = @a;
= 0
SELECT @a = 'ABC', LENGTH(@b), @c = 'ABC', COLLATION(@d), @e = 'ABC', @f = 'ABC', @h = 'ABC', @i = 'ABC', COERCIBILITY(@e), @a = @e, CONCAT(@a, 'd') LIKE 'A%';
: @a = 'ABC' integer | LENGTH(@b) integer | @c = 'ABC' integer | COLLATION(@d) text | @e = 'ABC' integer | @f = 'ABC' integer | @h = 'ABC' integer | @i = 'ABC' integer | COERCIBILITY(@e) integer | @a = @e integer | CONCAT(@a, 'd') LIKE 'A%' integer
| 0 | 1 | 0 | utf8mb4_bin | 1 | 0 | 0 | 0 | 2 | 1 | 0
SET @a = 'abc';
= 0
SELECT @a = 'ABC', LENGTH(@b), @c = 'ABC', COLLATION(@d), @e = 'ABC', @f = 'ABC', @h = 'ABC', @i = 'ABC', COERCIBILITY(@e), @a = @e, CONCAT(@a, 'd') LIKE 'A%';
: @a = 'ABC' integer | LENGTH(@b) integer | @c = 'ABC' integer | COLLATION(@d) text | @e = 'ABC' integer | @f = 'ABC' integer | @h = 'ABC' integer | @i = 'ABC' integer | COERCIBILITY(@e) integer | @a = @e integer | CONCAT(@a, 'd') LIKE 'A%' integer
| 1 | 1 | 0 | utf8mb4_bin | 1 | 0 | 0 | 0 | 2 | 1 | 1
SELECT COUNT(*) FROM tokens WHERE loose = @g;
! 1267
CREATE PROCEDURE fetch_token(OUT t varchar(9) CHARSET utf8mb4 COLLATE utf8mb4_bin) BEGIN SET t = 'abc'; SELECT token INTO @k FROM tokens; SET @l = @k = 'ABC'; END;
= 0
CALL fetch_token(@j);
= 0
SELECT @j = 'ABC', @k = 'ABC', @l;
: @j = 'ABC' integer | @k = 'ABC' integer | @l integer
| 0 | 0 | 0
CREATE FUNCTION is_token(t varchar(9)) RETURNS int NO SQL RETURN @c = t;
= 0
SELECT is_token('ABC'), is_token('abc');
: is_token('ABC') integer | is_token('abc') integer
| 0 | 1
SET NAMES utf8mb4 COLLATE utf8mb4_bin;
= 0
SET @m = 'abc';
= 0
SELECT @e = 'ABC', @m = 'ABC';
: @e = 'ABC' integer | @m = 'ABC' integer
| 1 | 0
SET NAMES utf8mb4;
= 0
SELECT @e = 'ABC', @m = 'ABC';
: @e = 'ABC' integer | @m = 'ABC' integer
| 1 | 0
-- A computed text has the connection's collation.
SET NAMES utf8mb4 COLLATE utf8mb4_bin;
= 0
SELECT MD5('a') = UPPER(MD5('a')) a, COLLATION(HEX(255)) b;
: a integer | b text
| 0 | utf8mb4_bin
-- A view keeps the collation of the connection that made it.
CREATE VIEW exact AS SELECT 'a' = 'A' x, 'a' y;
= 0
SET NAMES utf8mb4;
= 0
SELECT x, y = 'A', COLLATION(y) FROM exact;
: x integer | y = 'A' integer | COLLATION(y) text
| 0 | 0 | utf8mb4_bin
SELECT collation_connection c FROM information_schema.views WHERE table_schema = 'cases';
: c text
| utf8mb4_bin
-- A null and the server's own texts conflict with no column's collation.
SET @n = UUID(), @o = DATABASE(), @p = @@time_zone, @q = NULL;
= 0
SELECT COUNT(*) n, COLLATION(@n) a, COLLATION(@p) b FROM tokens WHERE loose IN (@n, @o) OR loose = @p OR loose = @q OR loose = @unset;
: n integer | a text | b text
| 0 | utf8mb3_general_ci | utf8mb3_general_ci
