-- An insert that has waited for LOCK TABLE sees what the holder wrote
create table t(no int) ;; insert into t values (1) ;; begin ;; lock table t ;; insert into t select max(no) + 1 from t ;; b> insert into t select max(no) + 1 from t ;; commit ;; ? b> select no from t order by 1
-- The same for a lock that admits readers
create table t(no int) ;; insert into t values (1) ;; begin ;; lock table t in share row exclusive mode ;; insert into t select max(no) + 1 from t ;; b> insert into t values ((select max(no) + 1 from t)) ;; commit ;; ? b> select no from t order by 1
-- An update and a delete see the holder's new rows
create table t(id int primary key, n int) ;; begin ;; lock table t in exclusive mode ;; insert into t values (1, 0), (2, 0), (3, 0) ;; b> update t set n = 1 where id = 1 returning id ;; c> delete from t where id > 2 returning id ;; commit ;; select * from t order by 1
-- So does a change within WITH, and FOR UPDATE
create table t(id int primary key) ;; begin ;; lock table t in exclusive mode ;; insert into t values (1), (2) ;; b> with d as (delete from t where id < 2 returning id) select * from d ;; c> select id from t where id = 2 for update ;; commit
-- An update of a missing key waits for a schema change
create table t(id int primary key, n int) ;; begin ;; truncate t ;; insert into t values (1, 0) ;; b> update t set n = 1 where id = 1 returning id ;; commit
-- A trigger of a waiting insert sees the holder's rows
create table t(no int) ;; create function f() returns trigger language plpgsql as $$ begin new.no := (select count(*) from t); return new; end $$ ;; create trigger f before insert on t for each row execute function f() ;; begin ;; create index on t (no) ;; insert into t values (9) ;; b> insert into t values (9) returning no ;; commit
-- A waiting insert draws its number after the holder has set the sequence
create table t(id serial primary key) ;; begin ;; lock table t in exclusive mode ;; b> insert into t default values returning id ;; select setval('t_id_seq', 100) ;; commit
-- An update that has changed no row still holds the table
create table t(id int primary key) ;; begin ;; update t set id = 2 where id = 1 ;; b> begin ;; b> lock table t in share mode nowait

-- LOCK TABLE waits for a transaction that has read the table
create table t(no int) ;; insert into t values (1) ;; b> begin ;; b> create temp table seen as select max(no) + 1 n from t ;; begin ;; lock table t ;; insert into t select max(no) + 1 from t ;; commit ;; b> insert into t select n from seen ;; b> commit ;; ? select no from t order by 1
-- NOWAIT fails until the reader has ended
create table t(n int) ;; b> begin read only ;; b> table t ;; begin ;; lock table t nowait ;; rollback ;; begin ;; lock table t in exclusive mode nowait ;; rollback ;; b> commit ;; begin ;; lock table t nowait
-- A rollback to a savepoint ends the reads since
create table t(n int) ;; create table u(n int) ;; b> begin ;; b> table t ;; b> savepoint s ;; b> table u ;; begin ;; lock table u ;; b> rollback to s ;; lock table t nowait
-- An error ends the reads of its transaction
create table t(n int) ;; b> begin ;; b> table t ;; b> select 1 / 0 ;; begin ;; lock table t nowait
-- Readers wait, and see what the holder wrote
create table t(n int) ;; create view v as table t ;; create function f() returns bigint language plpgsql as $$ begin return (select count(*) from t); end $$ ;; begin ;; lock table t ;; insert into t values (1) ;; b> table t ;; c> table v ;; d> select f() ;; e> create table u as table t ;; commit ;; e> table u
-- A reader sees the table that the holder has replaced
create table t(n int) ;; insert into t values (1) ;; b> table t ;; begin ;; lock table t ;; b> table t ;; truncate t ;; alter table t add m int ;; insert into t values (2, 3) ;; commit
-- A reader at REPEATABLE READ keeps its snapshot from before the wait
create table t(n int) ;; begin ;; lock table t ;; insert into t values (1) ;; b> begin isolation level repeatable read ;; b> table t ;; commit
-- But LOCK TABLE comes before that snapshot
create table t(n int) ;; begin ;; lock table t ;; insert into t values (1) ;; b> begin isolation level repeatable read ;; b> lock table t in share mode ;; c> begin isolation level repeatable read read only ;; c> lock table t in access share mode ;; commit ;; b> table t ;; c> table t
-- A new reader queues behind a waiting LOCK TABLE, and an earlier one goes on
create table t(n int) ;; b> begin ;; b> table t ;; begin ;; lock table t ;; c> table t ;; b> table t ;; b> commit ;; insert into t values (1) ;; commit
-- A rollback to a savepoint lets readers in
create table t(n int) ;; begin ;; savepoint s ;; lock table t ;; b> table t ;; rollback to s ;; b> table t
-- The holder reads its own table, also through a cursor
create table t(n int) ;; insert into t values (1) ;; begin ;; lock table t ;; table t ;; declare c cursor for table t ;; fetch all from c ;; commit
-- A cursor that outlives its transaction holds no lock
create table t(n int) ;; insert into t values (1) ;; b> begin ;; b> declare c cursor with hold for table t ;; b> commit ;; b> declare d cursor with hold for table t ;; begin ;; lock table t nowait ;; b> fetch all from c ;; b> fetch all from d
-- A weaker lock admits readers
create table t(n int) ;; begin ;; lock table t in exclusive mode ;; insert into t values (1) ;; b> table t

-- Two readers that both lock the table deadlock
create table t(n int) ;; begin ;; table t ;; b> begin ;; b> table t ;; lock table t ;; c> select pg_sleep(1.2) ;; b> lock table t
-- A read closes a cycle through an advisory lock
create table t(n int) ;; b> select pg_advisory_lock(1) ;; begin ;; lock table t ;; select pg_advisory_xact_lock(1) ;; c> select pg_sleep(1.2) ;; b> table t ;; b> select pg_advisory_unlock(1)
-- Timeouts end a reader's wait
create table t(n int) ;; begin ;; lock table t ;; b> set lock_timeout = '50ms' ;; b> table t ;; c> set statement_timeout = '50ms' ;; c> table t ;; b> select 1 ;; c> reset statement_timeout ;; select pg_sleep(0.5) ;; commit
-- A timeout ends the wait for a reader
create table t(n int) ;; b> begin ;; b> table t ;; begin ;; set local lock_timeout = '50ms' ;; lock table t ;; c> table t ;; b> select pg_sleep(0.5) ;; b> commit
-- Timeouts end a write through a partitioned table
create table m(a int) partition by list (a) ;; create table m0 partition of m default ;; begin ;; alter table m add z int ;; b> set lock_timeout = '50ms' ;; b> insert into m values (1) ;; c> set statement_timeout = '50ms' ;; c> update m set a = 2 ;; select pg_sleep(0.5) ;; commit

-- LOCK TABLE locks the partitions, unless it says ONLY
create table m(a int) partition by list (a) ;; create table m1 partition of m for values in (1) ;; begin ;; lock table only m ;; b> table m1 ;; lock table m ;; b> table m1 ;; insert into m values (1) ;; commit
-- The lock of a partition stops only the statements that reach it
create table m(a int) partition by list (a) ;; create table m1 partition of m for values in (1) ;; create table m2 partition of m for values in (2) ;; begin ;; lock table m1 ;; b> insert into m values (2) ;; b> select * from m where a = 2 ;; table m2 ;; b> select * from m order by 1 ;; insert into m1 values (1) ;; commit
-- An update through the parent sees the rows of a partition's holder
create table m(a int, n int) partition by list (a) ;; create table m1 partition of m for values in (1) ;; begin ;; lock table m1 in share mode ;; insert into m1 values (1, 0) ;; b> update m set n = 1 returning a ;; commit

-- At REPEATABLE READ, the first query after LOCK TABLE takes the snapshot
create table t(n int) ;; create table u(n int) ;; create view v as table u ;; begin isolation level repeatable read ;; lock table t ;; b> insert into u values (1) ;; table v ;; b> insert into u values (2) ;; lock table u ;; table v

-- A cursor's function reads a table that its own transaction has locked
create table t(n int) ;; insert into t values (1) ;; create function f() returns bigint stable language plpgsql as $$ begin return (select count(*) from t); end $$ ;; set lock_timeout = '20s' ;; begin ;; lock table t ;; declare c cursor for select n, f() from t ;; fetch 1 from c ;; commit
-- A transaction locks a table that its cursor's function has read
create table t(n int) ;; create function f() returns bigint stable language plpgsql as $$ begin return (select count(*) from t); end $$ ;; begin ;; declare c cursor for select g, f() from generate_series(1, 3000) g ;; fetch 1 from c ;; lock table t nowait ;; commit
-- A cursor WITH HOLD keeps no lock beyond its transaction
create table t as select generate_series(1, 3000) n ;; declare c cursor with hold for select n from t order by n ;; fetch 1 from c ;; begin ;; lock table t nowait ;; commit ;; fetch 1 from c

-- A query waits for TRUNCATE, and sees the new rows
create table t(n int) ;; insert into t values (1) ;; begin ;; truncate t ;; b> table t ;; insert into t values (2) ;; commit
-- TRUNCATE waits for a transaction that reads the table twice
create table t(n int) ;; insert into t values (1) ;; b> begin ;; b> table t ;; truncate t ;; b> table t ;; b> insert into t values (2) ;; b> commit ;; table t
-- So do ALTER TABLE, a rename and DROP TABLE
create table t(n int, m int) ;; create table u(n int) ;; create table v(n int) ;; insert into t values (1, 2) ;; b> begin ;; b> select * from t left join u using (n) left join v using (n) ;; alter table t drop m ;; c> alter table u rename to w ;; d> drop table v ;; b> table t ;; b> table u ;; b> table v ;; b> commit ;; table t
-- A query waits for a migration, and finds the table that has taken the name
create table t(n int) ;; create table fresh as select 2 n, 3 m ;; b> table t ;; begin ;; alter table t rename to old ;; b> table t ;; alter table fresh rename to t ;; commit
-- A query waits for a new column and its values
create table t(n int) ;; insert into t values (1) ;; begin ;; alter table t add m int ;; b> table t ;; update t set m = 2 ;; commit
-- TRUNCATE keeps readers out of partitions and of the children that it cascades to
create table p(k int primary key) ;; create table c(k int references p) partition by list (k) ;; create table c1 partition of c default ;; insert into p values (1) ;; insert into c values (1) ;; begin ;; truncate p cascade ;; b> table c1 ;; commit
-- REFRESH keeps readers out, unless it is concurrent
create table t(n int) ;; create materialized view v as table t ;; create unique index on v (n) ;; insert into t values (1) ;; begin ;; refresh materialized view concurrently v ;; b> table v ;; commit ;; insert into t values (2) ;; begin ;; refresh materialized view v ;; b> select * from v order by 1 ;; commit
-- Weaker schema changes admit readers
create table p(k int primary key) ;; create table t(k int) ;; b> begin ;; b> table t ;; b> table p ;; begin ;; create index on t (k) ;; alter table t add foreign key (k) references p ;; alter table t set (fillfactor = 50) ;; insert into p values (1) ;; c> table p ;; commit ;; b> table p
-- A transaction that has only locked a parent's row may still read it while ALTER TABLE waits
create table p(k int primary key) ;; create table c(k int references p) ;; insert into p values (1) ;; b> begin ;; b> insert into c values (1) ;; alter table p add m int ;; b> table p ;; b> commit
-- A timeout ends a schema change that waits for a reader
create table t(n int) ;; b> begin ;; b> table t ;; set lock_timeout = '50ms' ;; alter table t add m int ;; select 1 ;; b> select pg_sleep(0.5) ;; b> commit ;; table t
-- A reader at REPEATABLE READ keeps its rows
create table t(n int) ;; insert into t values (1) ;; b> begin isolation level repeatable read ;; b> table t ;; truncate t ;; b> table t ;; b> commit ;; table t
-- The function of a cursor WITH HOLD keeps no lock
create table t(n int) ;; create function f() returns bigint stable language plpgsql as $$ begin return (select count(*) from t); end $$ ;; declare c cursor with hold for select g, f() from generate_series(1, 3000) g ;; move 1500 in c ;; b> begin ;; b> lock table t nowait ;; b> commit ;; fetch 1 from c
-- A view is not replaced between two queries of a transaction
create view v as select 1 n ;; b> begin ;; b> table v ;; begin ;; create or replace view v as select 2 n ;; c> table v ;; b> table v ;; b> commit ;; commit
-- A query waits for a table that is dropped and created again
create table t(n int) ;; insert into t values (1) ;; begin ;; drop table t ;; b> table t ;; create table t as select 5 k ;; commit
-- And for the policies of a table that gets row security
create role ann login password 'secret' ;; create table t(n int) ;; insert into t values (1) ;; grant select on t to ann ;; begin ;; alter table t enable row level security ;; ann> table t ;; create policy p on t using (n > 1) ;; insert into t values (2) ;; commit
-- A change of one row that has waited for CREATE TRIGGER fires the trigger
create table t(id int primary key, n int) ;; insert into t values (1, 0) ;; create function f() returns trigger language plpgsql as $$ begin new.n := 5; return new; end $$ ;; begin ;; create trigger f before insert or update on t for each row execute function f() ;; b> insert into t values (2, 1) returning n ;; c> begin ;; c> update t set n = 1 where id = 1 returning n ;; commit ;; c> commit
-- An upsert that has waited for CREATE UNIQUE INDEX uses the index
create table t(id int primary key, n int) ;; begin ;; create unique index on t (n) ;; insert into t values (1, 1) ;; b> insert into t values (2, 1) on conflict do nothing returning id ;; commit

-- LOCK TABLE of a view locks the view, and the tables, partitions and views that it reads
create table t(n int) partition by list (n) ;; create table t1 partition of t for values in (1) ;; create table u(n int) ;; create table typed(n int) ;; create materialized view m as select 1 n ;; create view low as table t ;; create view v as select n, null::typed from low where n in (table u) and n in (table m) ;; begin ;; lock table v ;; b> set lock_timeout = '1ms' ;; b> table t1 ;; b> table u ;; b> table typed ;; b> table m ;; b> begin ;; b> lock table low in access share mode nowait ;; b> rollback ;; commit ;; begin ;; lock v in share mode ;; b> table v ;; b> insert into u values (1) ;; commit ;; begin read only ;; lock v in access share mode ;; b> begin ;; b> lock u nowait
-- It needs the privilege on the view, and the view's owner needs it on the tables
create user ann password 'secret' ;; create user bob password 'secret' ;; create table t(n int) ;; create view low as table t ;; create view v as table low ;; create view own with (security_invoker) as table t ;; alter view v owner to ann ;; grant update on own to bob ;; bob> begin ;; bob> lock v ;; bob> rollback ;; grant update on v to bob ;; bob> begin ;; bob> lock v ;; bob> rollback ;; begin ;; lock v ;; rollback ;; grant update on low to ann ;; bob> begin ;; bob> lock v ;; bob> lock own ;; bob> rollback

-- A writer that waits for a table lock does not keep its holder from altering the table
create table t(n int primary key) ;; begin ;; lock table t in share row exclusive mode ;; b> insert into t values (1) ;; alter table t add m int ;; commit ;; select * from t
