SELECT p, 'héllo' LIKE p, 'HéLLO' ILIKE p, '' NOT LIKE p
  FROM (VALUES (''), ('%'), ('h_llo'), ('h%'), ('%l_'), ('%l%l%l%'), ('_____'), ('%_%_'), ('\h%')) v (p) ORDER BY p;
: p text | ?column? boolean | ?column? boolean | ?column? boolean
| "" | f | f | f
| % | t | t | f
| %_%_ | t | t | t
| %l%l%l% | f | f | t
| %l_ | t | t | t
| \h% | t | t | t
| _____ | t | t | t
| h% | t | t | t
| h_llo | t | t | t
SELECT 'a%' LIKE 'a\%', 'ab' LIKE 'a\%', 'a_' LIKE 'a#_' ESCAPE '#', 'a\' LIKE 'a\' ESCAPE '', 'a'::char(2) LIKE 'a', '\x00ff'::bytea LIKE '__';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | t | f | t
SELECT 'ab' LIKE 'a\';
! 22025
SELECT 'a' LIKE 'a' ESCAPE 'ab';
! 22025
SELECT 1 LIKE '1';
! 42883

SELECT 'abc' SIMILAR TO 'a', 'abc' SIMILAR TO '%(b|d)%', 'abc' SIMILAR TO '[a-c]{3}', 'abc' SIMILAR TO 'a.c', 'a%' NOT SIMILAR TO 'a#%' ESCAPE '#';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| f | t | t | f | f
SELECT substring('foobar', '%#"o_b#"%', '#'), substring('foobar', '#"o_b#"%', '#');
: substring text | substring text
| oob | NULL

SELECT 'abc' ~ 'b', 'abc' ~ '^b', 'abc' ~* 'B', 'abc' !~ 'B', 'abc' !~* 'B', 'abc' ~ '(?i)B', 'a.c' ~ '***=.', 'x{' ~ 'x{';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | t | f | t | t | t
SELECT 'a b' ~ '\mb', 'ab' ~ 'a\M', 'a b' ~ 'a\y', 'a1' ~ '^[[:alpha:]]\d$', ']' ~ '[]a]', '-' ~ '[a-]', '&' ~ '[a&&b]', 'é' ~ '^.$';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | t | t | t | t | t
SELECT E'a\nb' ~ 'a.b', E'a\nb' ~ '^b', regexp_like(E'a\nb', '^b', 'n'), regexp_like(E'a\nb', 'a.b', 'n'), regexp_like('ab', 'a b # c', 'x');
: ?column? boolean | ?column? boolean | regexp_like boolean | regexp_like boolean | regexp_like boolean
| t | f | t | f | t
SELECT 'a' ~ '(';
! 2201B
SELECT 'a' ~ '*a';
! 2201B
SELECT 'a' ~ '[b-a]';
! 2201B
SELECT 'a' ~ '\q';
! 2201B
SELECT 'a' ~ 'a{256}';
! 2201B

-- The whole match is the longest, unless the first quantifier is lazy.
SELECT substring('abcd' FROM 'a|ab|abc'), regexp_match('abcd', '(a|ab)(c|bcd)'), regexp_match('ab123', '[a-z]*?(\d{1,3})'), regexp_match('a,b,c', '(.*?),(.*)');
: substring text | regexp_match text[] | regexp_match text[] | regexp_match text[]
| abc | {a,bcd} | {1} | {a,""}
SELECT substring('foobar' FROM 'o(.)a'), substring('a' FROM 'x'), regexp_match('ab', '(a)(x)?'), regexp_match('ab', 'b'), regexp_match('a', 'x');
: substring text | substring text | regexp_match text[] | regexp_match text[] | regexp_match text[]
| b | NULL | {a,NULL} | {b} | NULL
SELECT regexp_matches('a1b22', '([a-z])(\d+)', 'g');
: regexp_matches text[]
| {a,1}
| {b,22}
SELECT regexp_matches('a', 'x');
: regexp_matches text[]
SELECT regexp_match('a', 'a', 'g');
! 22023
SELECT regexp_match('a', 'a', 'z');
! 22023

SELECT regexp_replace('banana', 'a', 'X'), regexp_replace('banana', 'A', 'X', 'gi'), regexp_replace('ab', '(a)(b)', '\2\1\&\\'), regexp_replace('aéb', 'a*', '-', 'g');
: regexp_replace text | regexp_replace text | regexp_replace text | regexp_replace text
| bXnana | bXnXnX | baab\ | --é-b-
SELECT regexp_replace('banana', 'a', 'X', 3), regexp_replace('banana', 'a', 'X', 1, 2), regexp_replace('banana', 'a', 'X', 3, 0);
: regexp_replace text | regexp_replace text | regexp_replace text
| banXna | banXna | banXnX
SELECT regexp_count('banana', 'an'), regexp_count('banana', 'a', 3), regexp_instr('bénana', 'na', 1, 2), regexp_instr('banana', 'an', 1, 1, 1), regexp_substr('a1b22', '\d+', 1, 2);
: regexp_count integer | regexp_count integer | regexp_instr integer | regexp_instr integer | regexp_substr text
| 2 | 2 | 5 | 4 | 22
SELECT regexp_count('a', 'a', 0);
! 22023
SELECT regexp_split_to_array(' a  b', '\s+'), regexp_split_to_array('a éb', '\s*'), regexp_split_to_array('', ','), regexp_split_to_array('a,', ',');
: regexp_split_to_array text[] | regexp_split_to_array text[] | regexp_split_to_array text[] | regexp_split_to_array text[]
| {"",a,b} | {a,é,b} | {""} | {a,""}
SELECT * FROM regexp_split_to_table('a1b22c', '\d+');
: regexp_split_to_table text
| a
| b
| c

-- Back-references and look-around.
SELECT p, regexp_match('xaab abab Hello hello 1234567', p) FROM unnest(ARRAY['(.)\1', '(a|ab)\1+', '(?i)\m(\w+) \1\M', '(z)?\1', '(a*)*b\1 ',
  '\w+(?= H)', '(?<=\s)\w+?b', '(?<!x|a)a.', '(?<=H.*)h(?!(x))(.)', '(?=a(?<! a))(a|aa|aab)', '\101|\141[[.b.]]']) p;
: p text | regexp_match text[]
| (.)\1 | {a}
| "(a|ab)\\1+" | {a}
| (?i)\m(\w+) \1\M | {Hello}
| (z)?\1 | NULL
| "(a*)*b\\1 " | {""}
| \w+(?= H) | {abab}
| (?<=\s)\w+?b | {ab}
| "(?<!x|a)a." | {ab}
| (?<=H.*)h(?!(x))(.) | {e}
| "(?=a(?<! a))(a|aa|aab)" | {aab}
| "\\101|\\141[[.b.]]" | {ab}
SELECT regexp_replace('1234567', '(?<=\d)(?=(\d{3})+$)', ',', 'g'), regexp_split_to_array('oneTwoéThree', '(?=[A-Z])');
: regexp_replace text | regexp_split_to_array text[]
| 1,234,567 | {one,Twoé,Three}
SELECT p ~ '^(?=.*\d)(?=.*[a-z]).{4,}$' FROM unnest(ARRAY['ab1', 'abcd', 'abc1']) p;
: ?column? boolean
| f
| f
| t
SELECT repeat('a', 60) ~ '^(?!b)(a*)*b';
: ?column? boolean
| f
SELECT 'a' ~ '(a)\2';
! 2201B
SELECT 'a' ~ '(a\1)';
! 2201B
SELECT 'a' ~ '(a)(?=\1)';
! 2201B
SELECT 'a' ~ '(?=a)*';
! 2201B
SELECT 'a%'::bytea LIKE 'a#%'::bytea ESCAPE '#'::bytea;
: ?column? boolean
| t
