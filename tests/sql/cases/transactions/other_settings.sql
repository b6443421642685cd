-- Settings without effect check and show their values.
SET work_mem = '65536';
= SET
SET enable_seqscan = f;
= SET
SET random_page_cost = 1.10;
= SET
SET temp_buffers = '16MB';
= SET
SET vacuum_cost_delay = '500us';
= SET
SET synchronous_commit = false;
= SET
SELECT name, setting, unit, source, reset_val, current_setting(name) FROM pg_settings
  WHERE name IN ('work_mem', 'enable_seqscan', 'random_page_cost', 'temp_buffers', 'vacuum_cost_delay');
: name text | setting text | unit text | source text | reset_val text | current_setting text
| enable_seqscan | off | NULL | session | on | off
| random_page_cost | 1.1 | NULL | session | 4 | 1.1
| temp_buffers | 2048 | 8kB | session | 1024 | 16MB
| vacuum_cost_delay | 0.5 | ms | session | 0 | 500us
| work_mem | 65536 | kB | session | 4096 | 64MB
SET work_mem = '1kB';
! 22023
SET work_mem = '5s';
! 22023
SET enable_seqscan = o;
! 22023
SET plan_cache_mode = never;
! 22023
SET shared_buffers = '1GB';
! 55P02
SET fsync = on;
! 55P02
SET block_size = 1;
! 55P02
RESET work_mem;
= RESET
SHOW work_mem;
: work_mem text
| 4MB
= SHOW
SET XML OPTION DOCUMENT;
= SET
SET NAMES;
= SET
BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY DEFERRABLE;
= BEGIN
SHOW transaction_deferrable;
: transaction_deferrable text
| on
= SHOW
COMMIT;
= COMMIT

-- A session in the role of a replica ignores foreign keys.
CREATE TABLE parent (id int PRIMARY KEY);
= CREATE TABLE
CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO parent VALUES (1);
= INSERT 0 1
SET session_replication_role = replica;
= SET
INSERT INTO child VALUES (1), (2);
= INSERT 0 2
DELETE FROM parent;
= DELETE 1
SELECT * FROM child;
: id integer
| 1
| 2
RESET session_replication_role;
= RESET
INSERT INTO child VALUES (3);
! 23503

-- LISTEN and UNLISTEN take effect at the commit.
LISTEN one;
= LISTEN
BEGIN;
= BEGIN
LISTEN "Two";
= LISTEN
SAVEPOINT s;
= SAVEPOINT
UNLISTEN *;
= UNLISTEN
ROLLBACK TO s;
= ROLLBACK
SELECT pg_listening_channels();
: pg_listening_channels text
| one
COMMIT;
= COMMIT
SELECT * FROM pg_listening_channels();
: pg_listening_channels text
| one
| Two
NOTIFY other, 'text';
= NOTIFY
SELECT pg_notify('', 'a');
! 22023
SELECT pg_notify(repeat('c', 64), 'a');
! 22023
SELECT pg_notify('c', repeat('a', 8000));
! 22023
UNLISTEN *;
= UNLISTEN
SELECT pg_listening_channels();
: pg_listening_channels text

BEGIN;
= BEGIN
SET TRANSACTION SNAPSHOT '00000003-00000002-1';
! 0A000
ROLLBACK;
= ROLLBACK
BEGIN ISOLATION LEVEL REPEATABLE READ;
= BEGIN
SET TRANSACTION SNAPSHOT 'none';
! 22023
ROLLBACK;
= ROLLBACK
BEGIN ISOLATION LEVEL REPEATABLE READ;
= BEGIN
SELECT 1;
: ?column? integer
| 1
SET TRANSACTION SNAPSHOT 'none';
! 25001
ROLLBACK;
= ROLLBACK

SELECT set_config(name, 'hex', false) FROM pg_show_all_settings() WHERE name = 'bytea_output';
: set_config text
| hex
