-- Rows find their partitions, which may have their columns in another order and keys of their own.
CREATE TABLE readings (id serial, day date, site text, level int DEFAULT 7 CHECK (level >= 0)) PARTITION BY RANGE (day);
= CREATE TABLE
INSERT INTO readings (day) VALUES ('2024-01-05');
! 23514
SELECT count(*), max(id) FROM readings;
: count bigint | max integer
| 0 | NULL
CREATE TABLE january PARTITION OF readings FOR VALUES FROM ('2024-01-01') TO ('2024-02-01');
= CREATE TABLE
CREATE TABLE february (level int CONSTRAINT readings_level_check CHECK (level >= 0), site text, day date, id int PRIMARY KEY);
= CREATE TABLE
ALTER TABLE readings ATTACH PARTITION february FOR VALUES FROM ('2024-02-01') TO ('2024-03-01');
= ALTER TABLE
CREATE TABLE march PARTITION OF readings (level DEFAULT 9) FOR VALUES FROM ('2024-03-01') TO ('2024-04-01') PARTITION BY LIST (lower(site));
= CREATE TABLE
CREATE TABLE march_north PARTITION OF march FOR VALUES IN ('north', NULL);
= CREATE TABLE
CREATE TABLE march_south (id serial, day date, site text, level int, CONSTRAINT readings_level_check CHECK (level >= 0));
= CREATE TABLE
ALTER TABLE march ATTACH PARTITION march_south FOR VALUES IN ('south');
= ALTER TABLE
CREATE TABLE other_days PARTITION OF readings DEFAULT;
= CREATE TABLE
INSERT INTO readings (day, site) VALUES ('2024-01-31', 'a'), ('2024-02-01', 'b'), ('2024-03-02', 'NORTH'), ('2024-03-03', NULL),
  ('2024-03-04', 'South'), (NULL, 'c'), ('2024-04-01', 'd') RETURNING tableoid::regclass::text, *;
: tableoid text | id integer | day date | site text | level integer
| january | 2 | 2024-01-31 | a | 7
| february | 3 | 2024-02-01 | b | 7
| march_north | 4 | 2024-03-02 | NORTH | 7
| march_north | 5 | 2024-03-03 | NULL | 7
| march_south | 6 | 2024-03-04 | South | 7
| other_days | 7 | NULL | c | 7
| other_days | 8 | 2024-04-01 | d | 7
= INSERT 0 7
INSERT INTO readings (day, site) VALUES ('2024-03-05', 'east');
! 23514
INSERT INTO january (day) VALUES ('2024-02-01');
! 23514
INSERT INTO other_days (day) VALUES ('2024-02-01');
! 23514
INSERT INTO march (day, site) VALUES ('2024-01-01', 'north');
! 23514
INSERT INTO march (day, site) VALUES ('2024-03-09', 'north') RETURNING level;
: level integer
| 9
= INSERT 0 1
INSERT INTO readings (day, level) VALUES ('2024-02-02', -1);
! 23514
SELECT tableoid::regclass::text, * FROM readings ORDER BY id;
: tableoid text | id integer | day date | site text | level integer
| january | 2 | 2024-01-31 | a | 7
| february | 3 | 2024-02-01 | b | 7
| march_north | 4 | 2024-03-02 | NORTH | 7
| march_north | 5 | 2024-03-03 | NULL | 7
| march_south | 6 | 2024-03-04 | South | 7
| other_days | 7 | NULL | c | 7
| other_days | 8 | 2024-04-01 | d | 7
| march_north | 13 | 2024-03-09 | north | 9
SELECT * FROM february;
: level integer | site text | day date | id integer
| 7 | b | 2024-02-01 | 3
SELECT count(*) FROM ONLY readings;
: count bigint
| 0
SELECT count(*) FROM ONLY january;
: count bigint
| 1
UPDATE ONLY readings SET level = 0;
= UPDATE 0
DELETE FROM ONLY readings;
= DELETE 0
SELECT n, r.tableoid::regclass::text, r::text FROM generate_series(1, 3) n LEFT JOIN readings r ON r.id = n ORDER BY n;
: n integer | tableoid text | r text
| 1 | NULL | NULL
| 2 | january | (2,2024-01-31,a,7)
| 3 | february | (3,2024-02-01,b,7)
SELECT count(DISTINCT (tableoid, ctid)), count(xmin::text) FROM readings;
: count bigint | count bigint
| 8 | 8

-- An update moves a row, and changes it only once.
UPDATE readings SET level = level + id RETURNING id, level;
: id integer | level integer
| 2 | 9
| 3 | 10
| 4 | 11
| 5 | 12
| 13 | 22
| 6 | 13
| 7 | 14
| 8 | 15
= UPDATE 8
UPDATE readings SET day = day + 29, site = 'south' RETURNING tableoid::regclass::text, *;
: tableoid text | id integer | day date | site text | level integer
| february | 2 | 2024-02-29 | south | 9
| march_south | 3 | 2024-03-01 | south | 10
| march_south | 4 | 2024-03-31 | south | 11
| other_days | 5 | 2024-04-01 | south | 12
| other_days | 13 | 2024-04-07 | south | 22
| other_days | 6 | 2024-04-02 | south | 13
| other_days | 7 | NULL | south | 14
| other_days | 8 | 2024-04-30 | south | 15
= UPDATE 8
UPDATE february SET day = '2024-01-01';
! 23514
UPDATE readings SET site = 'west';
! 23514
UPDATE readings r SET level = v.n FROM (VALUES (2, 1), (2, 1), (3, 2), (7, 3)) v (id, n) WHERE r.id = v.id;
= UPDATE 3
UPDATE readings SET level = (SELECT sum(level) FROM readings o WHERE o.id <= readings.id);
= UPDATE 8
DELETE FROM readings WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM readings WHERE id IN (3, 4)) RETURNING *;
: id integer | day date | site text | level integer
| 4 | 2024-03-31 | south | 14
| 3 | 2024-03-01 | south | 3
= DELETE 2
INSERT INTO readings SELECT id + 100, day - 60, site, level FROM readings;
= INSERT 0 6
SELECT tableoid::regclass::text, * FROM readings ORDER BY id;
: tableoid text | id integer | day date | site text | level integer
| february | 2 | 2024-02-29 | south | 1
| other_days | 5 | 2024-04-01 | south | 26
| other_days | 6 | 2024-04-02 | south | 39
| other_days | 7 | NULL | south | 42
| other_days | 8 | 2024-04-30 | south | 57
| other_days | 13 | 2024-04-07 | south | 79
| other_days | 102 | 2023-12-31 | south | 1
| february | 105 | 2024-02-01 | south | 26
| february | 106 | 2024-02-02 | south | 39
| other_days | 107 | NULL | south | 42
| march_south | 108 | 2024-03-01 | south | 57
| february | 113 | 2024-02-07 | south | 79
CREATE VIEW high AS SELECT id, day, level FROM readings WHERE level > 10 WITH CHECK OPTION;
= CREATE VIEW
UPDATE high SET day = '2024-01-09' WHERE id = 6;
= UPDATE 1
UPDATE high SET day = '2024-02-09', level = 1 WHERE id = 6;
! 44000
TRUNCATE ONLY readings;
! 42809
TRUNCATE readings RESTART IDENTITY;
= TRUNCATE TABLE
INSERT INTO readings DEFAULT VALUES RETURNING id;
: id integer
| 1
= INSERT 0 1
SELECT count(*) FROM readings;
: count bigint
| 1

-- Unique keys, ON CONFLICT, MERGE and locks.
CREATE TABLE jobs (queue text, id int, tag text, tries int DEFAULT 0, twice int GENERATED ALWAYS AS (tries * 2) STORED, PRIMARY KEY (queue, id)) PARTITION BY LIST (queue);
= CREATE TABLE
CREATE TABLE mail PARTITION OF jobs FOR VALUES IN ('mail');
= CREATE TABLE
CREATE TABLE print (LIKE jobs INCLUDING DEFAULTS INCLUDING GENERATED);
= CREATE TABLE
ALTER TABLE print ADD PRIMARY KEY (queue, id);
= ALTER TABLE
CREATE UNIQUE INDEX ON print (queue, coalesce(tag, '')) WHERE tries = 0;
= CREATE INDEX
ALTER TABLE jobs ATTACH PARTITION print FOR VALUES IN ('print');
= ALTER TABLE
INSERT INTO jobs VALUES ('mail', 1), ('mail', 2), ('print', 1);
= INSERT 0 3
INSERT INTO jobs VALUES ('mail', 1);
! 23505
INSERT INTO jobs VALUES ('mail', 1), ('mail', 3), ('print', 2) ON CONFLICT DO NOTHING RETURNING *;
: queue text | id integer | tag text | tries integer | twice integer
| mail | 3 | NULL | 0 | 0
= INSERT 0 1
INSERT INTO jobs VALUES ('print', 2) ON CONFLICT (queue, id) DO NOTHING;
! 23505
INSERT INTO jobs VALUES ('mail', 1, 'x'), ('print', 1, 'y'), ('mail', 4, 'z')
  ON CONFLICT (id, queue) DO UPDATE SET tag = excluded.tag, tries = jobs.tries + 1 RETURNING *;
: queue text | id integer | tag text | tries integer | twice integer
| mail | 1 | x | 1 | 2
| print | 1 | y | 1 | 2
| mail | 4 | z | 0 | 0
= INSERT 0 3
INSERT INTO jobs VALUES ('mail', 9), ('mail', 9) ON CONFLICT ON CONSTRAINT jobs_pkey DO UPDATE SET tries = 1;
! 21000
INSERT INTO jobs VALUES ('mail', 2) ON CONFLICT (queue, id) DO UPDATE SET queue = 'print';
! 0A000
UPDATE jobs SET queue = 'print' WHERE id = 1;
! 23505
MERGE INTO jobs j USING (VALUES ('mail', 2), ('mail', 3), ('print', 5)) s (queue, id) ON (j.queue, j.id) = (s.queue, s.id)
  WHEN MATCHED AND j.id = 2 THEN UPDATE SET queue = 'print', tries = 4 WHEN MATCHED THEN DELETE
  WHEN NOT MATCHED THEN INSERT VALUES (s.queue, s.id);
= MERGE 3
WITH next AS (SELECT queue, id FROM jobs ORDER BY tries, id LIMIT 2 FOR UPDATE SKIP LOCKED)
UPDATE jobs j SET tries = 8 FROM next WHERE j.queue = next.queue AND j.id = next.id RETURNING j.*;
: queue text | id integer | tag text | tries integer | twice integer
| mail | 4 | z | 8 | 16
| print | 5 | NULL | 8 | 16
= UPDATE 2
WITH gone AS (DELETE FROM jobs WHERE id = 1 RETURNING *) INSERT INTO jobs SELECT queue, id, 'again', tries FROM gone;
= INSERT 0 2
SELECT tag FROM jobs ORDER BY queue, id FOR SHARE;
: tag text
| again
| z
| again
| NULL
| NULL
SELECT queue, id, tag, count(*) FROM jobs GROUP BY queue, id ORDER BY 1, 2;
: queue text | id integer | tag text | count bigint
| mail | 1 | again | 1
| mail | 4 | z | 1
| print | 1 | again | 1
| print | 2 | NULL | 1
| print | 5 | NULL | 1

-- Foreign keys.
CREATE TABLE queues (name text PRIMARY KEY);
= CREATE TABLE
ALTER TABLE jobs ADD FOREIGN KEY (queue) REFERENCES queues;
! 23503
INSERT INTO queues VALUES ('mail'), ('print');
= INSERT 0 2
ALTER TABLE jobs ADD FOREIGN KEY (queue) REFERENCES queues ON DELETE CASCADE;
= ALTER TABLE
CREATE TABLE other_jobs PARTITION OF jobs DEFAULT;
= CREATE TABLE
INSERT INTO jobs VALUES ('fax', 1);
! 23503
DELETE FROM queues WHERE name = 'mail';
= DELETE 1
SELECT queue, id FROM jobs;
: queue text | id integer
| print | 2
| print | 5
| print | 1

-- Row triggers fire for the partition, and statement triggers for the table that is named.
CREATE TABLE fired (n serial, what text);
= CREATE TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO fired (what) VALUES (concat_ws(' ', TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, OLD, NEW)); RETURN coalesce(NEW, OLD); END $$;
= CREATE FUNCTION
CREATE FUNCTION note_all() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO fired (what) SELECT o::text FROM o UNION ALL SELECT n::text FROM n; RETURN NULL; END $$;
= CREATE FUNCTION
CREATE TABLE bins (k int, v text) PARTITION BY LIST (k);
= CREATE TABLE
CREATE TABLE bin1 PARTITION OF bins FOR VALUES IN (1);
= CREATE TABLE
CREATE TRIGGER b BEFORE INSERT OR UPDATE OR DELETE ON bins FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER a AFTER INSERT OR UPDATE OF v ON bins FOR EACH ROW WHEN (NEW.v <> 'quiet') EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER s AFTER UPDATE ON bins REFERENCING OLD TABLE o NEW TABLE n EXECUTE FUNCTION note_all();
= CREATE TRIGGER
CREATE TABLE bin2 (v text, k int);
= CREATE TABLE
ALTER TABLE bins ATTACH PARTITION bin2 FOR VALUES IN (2);
= ALTER TABLE
INSERT INTO bins VALUES (1, 'x'), (2, 'quiet');
= INSERT 0 2
UPDATE bins SET k = 2, v = v || '!';
= UPDATE 2
SELECT what FROM fired ORDER BY n;
: what text
| BEFORE INSERT ROW bin1 (1,x)
| BEFORE INSERT ROW bin2 (quiet,2)
| AFTER INSERT ROW bin1 (1,x)
| BEFORE UPDATE ROW bin1 (1,x) (2,x!)
| BEFORE DELETE ROW bin1 (1,x)
| BEFORE INSERT ROW bin2 (x!,2)
| BEFORE UPDATE ROW bin2 (quiet,2) (quiet!,2)
| AFTER INSERT ROW bin2 (x!,2)
| AFTER UPDATE ROW bin2 (quiet,2) (quiet!,2)
| (1,x)
| (2,quiet)
| (2,x!)
| (2,quiet!)
DROP TRIGGER b ON bin1;
! 2BP01
ALTER TRIGGER b ON bins RENAME TO c;
= ALTER TRIGGER
ALTER TABLE bins DISABLE TRIGGER a;
= ALTER TABLE
ALTER TABLE bins DETACH PARTITION bin2;
= ALTER TABLE
SELECT tgrelid::regclass::text, tgname, tgenabled, tgparentid <> 0 FROM pg_trigger WHERE NOT tgisinternal;
: tgrelid text | tgname name | tgenabled "char" | ?column? boolean
| bins | s | O | f
| bins | c | O | f
| bin1 | c | O | t
| bins | a | D | f
| bin1 | a | D | t
DROP FUNCTION note CASCADE;
= DROP FUNCTION
SELECT tgname FROM pg_trigger WHERE NOT tgisinternal;
: tgname name
| s

-- The privileges and policies of the named table count.
CREATE ROLE bin_reader;
= CREATE ROLE
GRANT SELECT ON jobs TO bin_reader;
= GRANT
ALTER TABLE jobs ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY low ON jobs USING (id < 3);
= CREATE POLICY
SET ROLE bin_reader;
= SET
SELECT id FROM jobs;
: id integer
| 2
| 1
SELECT id FROM print;
! 42501
RESET ROLE;
= RESET
DROP OWNED BY bin_reader;
= DROP OWNED
DROP ROLE bin_reader;
= DROP ROLE
