-- Infinite dates and timestamps in columns.
CREATE TABLE periods (day date PRIMARY KEY, at timestamp DEFAULT 'infinity', zoned timestamptz, CHECK (day <= at));
= CREATE TABLE
CREATE INDEX ON periods (zoned DESC);
= CREATE INDEX
CREATE INDEX ON periods ((at::date));
= CREATE INDEX
INSERT INTO periods VALUES ('infinity', DEFAULT, 'infinity'), ('-infinity', '-infinity', '-infinity'), ('2024-05-06', '2024-05-06 07:00', '2024-05-06');
= INSERT 0 3
INSERT INTO periods VALUES ('2024-01-01', '-infinity');
! 23514
INSERT INTO periods VALUES ('infinity');
! 23505
SELECT *, isfinite(day), day + 1, extract(year FROM at), extract(month FROM day) FROM periods ORDER BY day;
: day date | at timestamp without time zone | zoned timestamp with time zone | isfinite boolean | ?column? date | extract numeric | extract numeric
| -infinity | -infinity | -infinity | f | -infinity | -Infinity | NULL
| 2024-05-06 | 2024-05-06 07:00:00 | 2024-05-06 00:00:00+00 | t | 2024-05-07 | 2024 | 5
| infinity | infinity | infinity | f | infinity | Infinity | NULL
SELECT day FROM periods WHERE zoned = 'infinity';
: day date
| infinity
SELECT day FROM periods WHERE at::date = '-infinity';
: day date
| -infinity
SELECT day FROM periods WHERE day > '12000-01-01';
: day date
| infinity
SELECT day FROM periods WHERE day >= timestamptz 'infinity';
: day date
| infinity
SELECT day FROM periods WHERE day > timestamp '-infinity' AND zoned < 'infinity';
: day date
| 2024-05-06
SELECT min(day), max(zoned) FROM periods;
: min date | max timestamp with time zone
| -infinity | infinity
ANALYZE periods;
= ANALYZE
ALTER TABLE periods ALTER day TYPE timestamp;
= ALTER TABLE
SELECT day FROM periods WHERE day > '2025-01-01';
: day timestamp without time zone
| infinity
