-- When the volatile and the set-returning functions of a select list run.
CREATE TABLE tasks (id int PRIMARY KEY, urgency int, labels text[]);
= CREATE TABLE
INSERT INTO tasks VALUES (1, 30, '{a}'), (2, 20, '{}'), (3, 10, '{b,c}'), (4, 11, '{d,e,f}');
= INSERT 0 4
CREATE SEQUENCE calls;
= CREATE SEQUENCE

-- They run after the sort, and only for the rows that a limit reads.
SELECT id, nextval('calls') FROM tasks ORDER BY urgency;
: id integer | nextval bigint
| 3 | 1
| 4 | 2
| 2 | 3
| 1 | 4
SELECT id, nextval('calls') FROM tasks ORDER BY urgency DESC LIMIT 1 OFFSET 1;
: id integer | nextval bigint
| 2 | 6
SELECT currval('calls');
: currval bigint
| 6
SELECT id, pg_try_advisory_lock(id) FROM tasks ORDER BY urgency LIMIT 2;
: id integer | pg_try_advisory_lock boolean
| 3 | t
| 4 | t
SELECT id, pg_advisory_unlock(id) FROM tasks ORDER BY id;
: id integer | pg_advisory_unlock boolean
| 1 | f
| 2 | f
| 3 | t
| 4 | t
SELECT urgency / 10 AS band, nextval('calls') FROM tasks GROUP BY 1 ORDER BY 1 DESC;
: band integer | nextval bigint
| 3 | 7
| 2 | 8
| 1 | 9
SELECT id, rank() OVER (ORDER BY id), nextval('calls') FROM tasks ORDER BY urgency LIMIT 2;
: id integer | rank bigint | nextval bigint
| 3 | 3 | 10
| 4 | 4 | 11
SELECT DISTINCT ON (urgency / 10) id, nextval('calls') FROM tasks ORDER BY urgency / 10, id DESC;
: id integer | nextval bigint
| 4 | 12
| 2 | 13
| 1 | 14
SELECT currval('calls');
: currval bigint
| 14
CREATE TABLE queue (place bigint, task int);
= CREATE TABLE
INSERT INTO queue SELECT nextval('calls'), id FROM tasks ORDER BY urgency DESC;
= INSERT 0 4
SELECT * FROM queue ORDER BY place;
: place bigint | task integer
| 15 | 1
| 16 | 2
| 17 | 4
| 18 | 3

-- A sort key is computed once for each row, before the sort.
SELECT id, nextval('calls') AS n FROM tasks ORDER BY n DESC LIMIT 1;
: id integer | n bigint
| 4 | 22
SELECT id, nextval('calls') AS n FROM tasks ORDER BY n DESC LIMIT 1 FOR UPDATE;
: id integer | n bigint
| 4 | 26

-- A call takes place even if nothing reads its result.
SELECT count(*) FROM (SELECT nextval('calls') FROM tasks) AS numbered;
: count bigint
| 4
SELECT currval('calls');
: currval bigint
| 30

-- Sets are expanded after the sort and after DISTINCT ON, and keep the order of both.
SELECT DISTINCT ON (urgency / 10) id, unnest(labels) FROM tasks ORDER BY urgency / 10, id DESC;
: id integer | unnest text
| 4 | d
| 4 | e
| 4 | f
| 1 | a
SELECT id, generate_series(1, 2) FROM tasks ORDER BY urgency;
: id integer | generate_series integer
| 3 | 1
| 3 | 2
| 4 | 1
| 4 | 2
| 2 | 1
| 2 | 2
| 1 | 1
| 1 | 2
SELECT id, generate_series(1, 100) FROM tasks ORDER BY urgency LIMIT 3 OFFSET 99;
: id integer | generate_series integer
| 3 | 100
| 4 | 1
| 4 | 2
SELECT id, unnest(labels), generate_series(7, 8) FROM tasks ORDER BY id DESC;
: id integer | unnest text | generate_series integer
| 4 | d | 7
| 4 | e | 8
| 4 | f | NULL
| 3 | b | 7
| 3 | c | 8
| 2 | NULL | 7
| 2 | NULL | 8
| 1 | a | 7
| 1 | NULL | 8
SELECT id, unnest(labels) FROM tasks ORDER BY urgency DESC LIMIT 2;
: id integer | unnest text
| 1 | a
| 4 | d
SELECT id, generate_series(1, 4 / (id - 1)) FROM tasks ORDER BY id DESC LIMIT 2;
: id integer | generate_series integer
| 4 | 1
| 3 | 1
SELECT id, unnest(labels), nextval('calls') - currval('calls') FROM tasks ORDER BY urgency LIMIT 3;
: id integer | unnest text | ?column? bigint
| 3 | b | 0
| 3 | c | 0
| 4 | d | 0
SELECT * FROM (SELECT id, unnest(labels) AS label FROM tasks ORDER BY urgency) AS s WHERE id > 2 AND label <> 'e';
: id integer | label text
| 3 | b
| 3 | c
| 4 | d
| 4 | f
SELECT attname, generate_series(1, 2) FROM pg_attribute WHERE attrelid = 'queue'::regclass AND attnum > 0 ORDER BY attname DESC;
: attname name | generate_series integer
| task | 1
| task | 2
| place | 1
| place | 2
SELECT id, (SELECT unnest(u.labels) FROM tasks u WHERE u.id >= t.id ORDER BY u.id LIMIT 1) FROM tasks t;
: id integer | unnest text
| 1 | a
| 2 | b
| 3 | b
| 4 | d

-- They are expanded first if a key needs one, or if nothing is sorted.
SELECT DISTINCT ON (id) id, unnest(labels) AS label, generate_series(1, 1) FROM tasks ORDER BY id, label DESC NULLS LAST;
: id integer | label text | generate_series integer
| 1 | a | 1
| 2 | NULL | 1
| 3 | c | NULL
| 4 | f | NULL
SELECT DISTINCT ON (id) id, generate_series(5, 6) FROM tasks;
: id integer | generate_series integer
| 1 | 5
| 2 | 5
| 3 | 5
| 4 | 5

-- A function in FROM runs once, and one in the select list for each row.
SELECT count(DISTINCT batch) FROM tasks, gen_random_uuid() batch;
: count bigint
| 1
SELECT count(DISTINCT n) FROM tasks LEFT JOIN unnest(ARRAY[nextval('calls')]) n ON true;
: count bigint
| 1
SELECT count(DISTINCT n) FROM (SELECT unnest(ARRAY[nextval('calls')]) n FROM generate_series(1, 500)) s;
: count bigint
| 500

-- Equal window calls share no volatile argument.
SELECT sum(nextval('calls')) OVER () = sum(nextval('calls')) OVER () FROM tasks;
: ?column? boolean
| f
| f
| f
| f
-- A condition that tells equal values apart must not split their group.
CREATE TYPE amount AS (n numeric);
= CREATE TYPE
CREATE TABLE amounts (id int PRIMARY KEY, a amount);
= CREATE TABLE
INSERT INTO amounts VALUES (1, ROW(2.5)), (2, ROW(2.50));
= INSERT 0 2
SELECT * FROM (SELECT id, a, count(*) OVER (PARTITION BY a) FROM amounts) s WHERE a *= ROW(2.50)::amount;
: id integer | a amount | count bigint
| 2 | (2.50) | 2
SELECT * FROM (SELECT DISTINCT ON (a) * FROM amounts ORDER BY a, id) s WHERE a *= ROW(2.50)::amount;
: id integer | a amount
SELECT count(*) FROM amounts GROUP BY a HAVING a *<> ROW(2.5)::amount OR a *<> ROW(2.50)::amount;
: count bigint
| 2
