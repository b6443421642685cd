-- The modes that change what a statement means.
SET sql_mode = 'ansi';
= 0
SELECT @@sql_mode;
: @@sql_mode text
| REAL_AS_FLOAT,PIPES_AS_CONCAT,ANSI_QUOTES,IGNORE_SPACE,ONLY_FULL_GROUP_BY,ANSI
CREATE TABLE "t" ("a ""b`" int UNSIGNED, "r" real, c char(4) DEFAULT 'x"y', m datetime(1));
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE \"t\" (\n  \"a \"\"b`\" int unsigned DEFAULT NULL,\n  \"r\" float DEFAULT NULL,\n  \"c\" char(4) DEFAULT 'x\"y',\n  \"m\" datetime(1) DEFAULT NULL\n)"
INSERT INTO "t" VALUES (1, 2, 'ab', NULL);
= 1
SELECT "a ""b`", c || '-' || r, 1 + 2 || 3, count (*) n FROM t GROUP BY 1, 2;
: a "b` integer | "c || '-' || r" text | "1 + 2 || 3" double | n integer
| 1 | ab-2 | 24 | 1
CREATE VIEW v AS SELECT "c" || '!' AS "x" FROM t;
= 0
PREPARE p FROM 'SELECT "c" FROM t';
= 0
SET sql_mode = '';
= 0
SELECT x, "c", 0 || 1 FROM v;
: x text | c text | "0 || 1" integer
| ab! | c | 1
EXECUTE p;
: c text
| ab
SET sql_mode = 'NO_BACKSLASH_ESCAPES';
= 0
SELECT 'a\n' a, length('\') b, 'a\b' LIKE 'a\b' c, 'a_' LIKE 'a\_' d, 'a_' LIKE 'a\_' ESCAPE '\' e;
: a text | b integer | c integer | d integer | e integer
| a\n | 1 | 1 | 0 | 1
SET @a = 'x\y';
= 0
SELECT @a;
: @a text
| x\y
SET sql_mode = 'HIGH_NOT_PRECEDENCE';
= 0
SELECT NOT 1 BETWEEN -5 AND 5 a, 1 NOT IN (2) b, 1 IS NOT TRUE c;
: a integer | b integer | c integer
| 1 | 1 | 0
SELECT `a "b``` - 2 a FROM t;
! 1690
SET sql_mode = 'NO_UNSIGNED_SUBTRACTION,PAD_CHAR_TO_FULL_LENGTH,TIME_TRUNCATE_FRACTIONAL';
= 0
UPDATE t SET m = '2020-01-01 10:00:00.99';
= 1
SELECT *, `a "b``` - 2 a, concat(c, '.'), cast('10:00:00.9' AS time) FROM t;
: a "b` integer | r float | c text | m datetime | a integer | concat(c, '.') text | cast('10:00:00.9' AS time) time
| 1 | 2 | "ab  " | 2020-01-01 10:00:00.9 | -1 | ab  . | 10:00:00
SET sql_mode = 'NO_AUTO_CREATE_USER';
! 1231
SET sql_mode = 4;
= 0
SELECT @@sql_mode;
: @@sql_mode text
| ANSI_QUOTES
