-- Each part takes its longest or shortest text, from left to right.
SELECT regexp_match(t, p) FROM (VALUES
  ('https', '(http|https)(.*)'), ('12px', '(\d+)(p|px)?(.*)'), ('abcd', '(a?(?:ab)?)(.*)'), ('été', '(?i)(é|éT)(.*)'),
  ('007', '^(0*){1,1}?(\d*)$'), ('007', '^(0*?){1,1}(\d*)$'), ('aabb', '^(a*?b*)(.*)$'), ('aabb', '^(a*b*?)(.*)$'),
  ('a.b.c!', '(.*)(\.|;)(.*?)!'), ('k', '(|k)(k?)')) v (t, p);
: regexp_match text[]
| {https,""}
| {12,px,""}
| {ab,cd}
| {ét,é}
| {"",007}
| {00,7}
| {"",aabb}
| {aabb,""}
| {a.b,.,c}
| {k,""}
SELECT substring('0070' SIMILAR '0*#"%#"0*' ESCAPE '#'), regexp_replace('10ms 5m', '(m|ms)(\w*)', '<\1>\2', 'g');
: substring text | regexp_replace text
| 0070 | 10<ms> 5<m>

-- Only the last round of a repetition captures.
SELECT regexp_match(t, p) FROM (VALUES
  ('xy', '(?:(x)|(y))*'), ('xxx', '(x*)+'), ('y', '(x*)*'), ('y', '(x*?)*'), ('xyx', '(x|xy|yx){0,2}'),
  ('1,2,3,', '^(.*?,)*$'), ('xxxxx', '(x+){2,3}'), ('y', '(y)(x){0}')) v (t, p);
: regexp_match text[]
| {NULL,y}
| {""}
| {""}
| {NULL}
| {x}
| {"3,"}
| {x}
| {y,NULL}

-- Look-around and word boundaries hold within a part.
SELECT regexp_match(t, p) FROM (VALUES
  ('abc', '(a|ab(?=c))(.*)'), ('abd', '(a|ab(?=c))(.*)'), ('aa→a', '(a|aa\y)(.*)'), ('a→aa', '(a|a→a\y)(.*)')) v (t, p);
: regexp_match text[]
| {ab,c}
| {a,bd}
| {aa,→a}
| {a,→aa}
SELECT length((regexp_match('a;' || repeat('b', 20000), '(.*)(;|,)(.*)'))[3]);
: length integer
| 20000
