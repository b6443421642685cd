-- Regular expressions follow ICU.
-- Named classes know all of Unicode.
SELECT REGEXP_REPLACE('José Müller!1', '[^[:alpha:] ]', '') a, REGEXP_REPLACE('aé1٣_ $+¿.', '[[:punct:]]', '#') b, REGEXP_REPLACE('aé1٣_ $²Ⅳ', '[[:alnum:]]', '#') c, REGEXP_REPLACE('aé1٣Ｆf', '[[:xdigit:]]', '#') d, REGEXP_REPLACE('1٣x', '[[:digit:]]', '#') e;
: a text | b text | c text | d text | e text
| José Müller | aé1٣# $+## | ####_ $²# | #é#### | ##x
SELECT REGEXP_REPLACE('aéÉ1', '[[:upper:]]', '#') a, REGEXP_REPLACE('aéÉ1', '[[:upper:]]', '#', 1, 0, 'c') b, REGEXP_REPLACE('aé1A', '[[:^lower:]]', '#') c, REGEXP_REPLACE('aé1A', '[^[:lower:]]', '#', 1, 0, 'c') d, REGEXP_REPLACE('aé_1-', '[[:word:]]', '#') e;
: a text | b text | c text | d text | e text
| ###1 | aé#1 | aé#A | aé## | ####-
SELECT REGEXP_REPLACE('a é\t', '[[:print:]]', '#') a, REGEXP_REPLACE('a é\t', '[[:graph:]]', '#') b, REGEXP_REPLACE('a é\t\n　', '[[:blank:]]', '#') c, REGEXP_REPLACE('a　b\n', '[[:space:]]', '#') d, REGEXP_REPLACE('a\tb', '[[:cntrl:]]', '#') e;
: a text | b text | c text | d text | e text
| "###\t" | "# #\t" | "a#é#\n#" | a#b# | a#b
SELECT REGEXP_REPLACE('aé:1', '[:alpha:]', '#') a, REGEXP_REPLACE('aé:1', '[:^alpha:]', '#') b, REGEXP_REPLACE('aéα', '[[:Greek:]]', '#') c, REGEXP_REPLACE('aéα', '[[:ascii:]]', '#') d, REGEXP_REPLACE('a:b', '[:a]', '#') e, REGEXP_REPLACE('aéb1', '\\p{Alnum}', '#') f, REGEXP_REPLACE('aÉ', '\\P{Lu}', '#', 1, 0, 'c') g;
: a text | b text | c text | d text | e text | f text | g text
| ##:1 | aé## | aé# | #éα | ##b | #### | #É
SELECT REPEAT('é1', 100) REGEXP '^[[:alnum:]]{1,255}$' a, REPEAT('e1', 100) REGEXP '^[[:alnum:]]{1,255}$' b, 'é-' REGEXP '^[[:alnum:]]{1,255}$' c, 'é-' REGEXP '^\\w{1,255}\\W$' d;
: a integer | b integer | c integer | d integer
| 1 | 1 | 0 | 1
SELECT 'a' REGEXP '[[:nothing:]]';
! 3685
SELECT 'a' REGEXP '[[:<:]]a';
! 3685
-- Line ends.
SELECT 'a\n' REGEXP 'a$' a, 'a\r\n' REGEXP '^a$' b, 'a\n\n' REGEXP 'a$' c, 'a\r' REGEXP 'a.' d, REGEXP_LIKE('a\r', 'a.', 'u') e, REGEXP_LIKE('a\rb', '^b', 'm') f, REGEXP_LIKE('a\rb', 'a$', 'm') g, 'a\n' REGEXP 'a\\Z' h, 'a\n' REGEXP 'a\\z' i, 'a\nb' REGEXP '(?m)^b' j, 'a\nb' REGEXP '(?s)a.b' k, REGEXP_LIKE('a\r', 'a$', 'u') l;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer | l integer
| 1 | 1 | 0 | 0 | 1 | 1 | 1 | 1 | 0 | 1 | 1 | 0
SELECT REGEXP_REPLACE('a\n', '$', '#') a, REGEXP_REPLACE('a\r\n', '$', '#') b, REGEXP_REPLACE('a \n', ' +$', '#') c, REGEXP_REPLACE('a \n', '\\s+$', '#') d, REGEXP_REPLACE('a\nb\n', '^', '#', 1, 0, 'm') e, REGEXP_REPLACE('a\r\nb\r\n', '$', '#', 1, 0, 'm') f, REGEXP_REPLACE('a\r\nb', '.', '#', 1, 0, 'n') g, REGEXP_REPLACE('a\n', '^', '#', 1, 0, 'mu') h, REGEXP_REPLACE('ab\n', '(a)(b)$', '$2$1') i;
: a text | b text | c text | d text | e text | f text | g text | h text | i text
| "a#\n#" | "a#\r\n#" | "a#\n" | a# | "#a\n#b\n" | "a#\r\nb#\r\n#" | ### | "#a\n#" | "ba\n"
-- Empty matches and positions.
SELECT REGEXP_REPLACE('abc', 'b*', '#') a, REGEXP_REPLACE('abc', '.*', '#') b, REGEXP_REPLACE('', '.*', '#') c, REGEXP_REPLACE('aéc', 'x*', '-') d, REGEXP_INSTR('abc', 'b*', 1, 3) e, REGEXP_REPLACE('ab', 'b*', '#', 1, 3) f;
: a text | b text | c text | d text | e integer | f text
| #a##c# | ## | "" | -a-é-c- | 3 | ab#
SELECT REGEXP_REPLACE('abc', '^b', '#', 2) a, REGEXP_INSTR('abc', '^b', 2) b, REGEXP_SUBSTR('abc', '^b', 2) c, REGEXP_INSTR('ébé', 'é', 2, 1, 1) d, REGEXP_SUBSTR('ab cd', '\\w+', 1, 2) e;
: a text | b integer | c text | d integer | e text
| abc | 2 | NULL | 4 | cd
-- Replacements.
SELECT REGEXP_REPLACE('abc', '(a)(b)', '$21') a, REGEXP_REPLACE('abc', '(?<x>a)', '${x}${x}') b, REGEXP_REPLACE('abc', 'a', '\\n\\$') c, REGEXP_REPLACE('abc', 'a', '\\u0041') d, REGEXP_REPLACE('abc', 'a', '$0$0\\') e, REGEXP_REPLACE('abc', 'x', '$') f, REGEXP_REPLACE('abc', '(x)?b', '[$1]') g;
: a text | b text | c text | d text | e text | f text | g text
| b1c | aabc | n$bc | Abc | aabc | abc | a[]c
SELECT REGEXP_REPLACE('abc', 'a', '$1');
! 3686
SELECT REGEXP_REPLACE('abc', 'a', '$x');
! 3887
-- Escapes and sets.
SELECT 'a<b' REGEXP 'a\\<b' a, 'a' REGEXP 'a\\>' b, 'a b' REGEXP 'a\\hb' c, 'axb' REGEXP '\\Qa.b\\E' d, 'a\nb' REGEXP 'a\\vb' e, 'a\r\nb' REGEXP 'a\\Rb' f, 'y' REGEXP '\\y' g, 'aaa' REGEXP '\\x61\\0141\\u0061' h, 'a' REGEXP '(?#x)a' i, 'ab' REGEXP '(?x) a b # c' j, 'A' REGEXP '(?-i)a' k, 'Ab' REGEXP '(?-i:A)B' l, 'a b' REGEXP '\\bb' m;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer | l integer | m integer
| 1 | 0 | 1 | 0 | 1 | 1 | 1 | 1 | 1 | 1 | 0 | 1 | 1
SELECT '~' REGEXP '[a~~b]' a, '&' REGEXP '[a&b]' b, 'b' REGEXP '[a-c&&[^b]]' c, 'b' REGEXP '[[a-c]-[b]]' d, 'a' REGEXP '[[a-c]--[b]]' e, 'a' REGEXP '[[a-c]&[b]]' f, ']' REGEXP '[]]' g, '-' REGEXP '[\\w-.]' h, '-' REGEXP '[a-]' i, ',' REGEXP '[+-.]' j, '^' REGEXP '[a^]' k, '-' REGEXP '[^-a]' l, '#' REGEXP '[#$]' m;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer | l integer | m integer
| 1 | 1 | 0 | 0 | 1 | 0 | 1 | 1 | 1 | 1 | 1 | 0 | 1
SELECT 'straße' REGEXP 'STRASSE' a, 'strasse' REGEXP 'aße' b, REGEXP_LIKE('straße', 'strasse', 'c') c, 'as' REGEXP 'ass?$' d;
: a integer | b integer | c integer | d integer
| 1 | 1 | 0 | 1
-- Look-around and back-references.
SELECT 'ab' REGEXP 'a(?=b)' a, 'ab' REGEXP 'a(?!b)' b, REGEXP_SUBSTR('a1 b2', '(?<=b)\\d') c, REGEXP_REPLACE('1234567', '(?<=\\d)(?=(?:\\d{3})+$)', ',') d, 'aA' REGEXP '(a)\\1' e, 'ab' REGEXP '(?<x>.)\\k<x>' f, REGEXP_REPLACE('aabcc', '(.)\\1', '$1') g;
: a integer | b integer | c text | d text | e integer | f integer | g text
| 1 | 0 | 2 | 1,234,567 | 1 | 0 | abc
-- Invalid patterns.
SELECT 'a' REGEXP '';
! 3685
SELECT 'a' REGEXP '(';
! 3691
SELECT 'a' REGEXP 'a)';
! 3691
SELECT 'a' REGEXP '[a';
! 3696
SELECT 'a' REGEXP '\\1';
! 3694
SELECT 'a' REGEXP 'a**';
! 3688
SELECT 'a' REGEXP 'a{,2}';
! 3692
SELECT 'a' REGEXP 'a{2,1}';
! 3693
SELECT 'a' REGEXP '[b-a]';
! 3697
SELECT REGEXP_LIKE('a', 'a', 'z');
! 1210
-- In a table's definition.
CREATE TABLE people (name varchar(20) CHECK (name REGEXP '^[[:alpha:] ]+$'), letters varchar(20) AS (REGEXP_REPLACE(name, '[^[:alpha:]]', '')));
= 0
INSERT INTO people (name) VALUES ('Zoë Ångström');
= 1
INSERT INTO people (name) VALUES ('R2');
! 3819
SELECT * FROM people;
: name text | letters text
| Zoë Ångström | ZoëÅngström
