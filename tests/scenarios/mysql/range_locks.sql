-- Archiving and then deleting loses no row
create table t(id int primary key, day int, key(day)) ;; create table archive like t ;; insert into t values (1,1) ;; begin ;; insert into archive select * from t where day < 5 ;; b> insert into t values (2,1) ;; delete from t where day < 5 ;; commit ;; ? b> select (select count(*) from t) + (select count(*) from archive)
-- Checking with FOR UPDATE and then inserting books a room once
create table booking(id int auto_increment primary key, room int, key(room)) ;; begin ;; b> begin ;; select count(*) into @n from booking where room = 7 for update ;; b> select count(*) into @n from booking where room = 7 for update ;; insert into booking(room) select 7 where @n = 0 ;; b> insert into booking(room) select 7 where @n = 0 ;; commit ;; b> commit ;; ? select count(*) from booking
-- An update waits for the insert of its row
create table o(id int primary key, paid int) ;; begin ;; insert into o values (1,0) ;; b> update o set paid = 1 where id = 1 ;; commit ;; ? b> select paid from o
-- A temporary table keeps REPEATABLE READ
create table t(n int) ;; insert into t values (1) ;; begin ;; select count(*) from t ;; create temporary table k(n int) ;; insert into k values (1) ;; b> insert into t values (1) ;; ? select count(*) from t join k using (n) ;; commit
-- A temporary table with keys and a query keeps it too
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select count(*) from t ;; b> update t set v = 1 ;; create temporary table k(n int primary key, m int, s text, key(m)) ;; insert into k values (10, 1, repeat('x', 40000)), (20, 2, '') ;; create temporary table q as select 10 as n ;; b> insert into t values (40,1,40,0) ;; select id, v, length(s) from t join k on n = id order by id ;; select v from t, k where n = 10 and id = n ;; select count(*) from t join k on k = m where m = 1 ;; select v from t join q on n = id ;; commit
-- A range of the primary key keeps an insert out
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t where id between 10 and 20 for update ;; b> insert into t values (15,9,15,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- It admits an insert elsewhere
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select v from t where id between 10 and 15 for update ;; b> insert into t values (35,9,35,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A missing key keeps its insert out
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; delete from t where id = 15 ;; b> insert into t values (15,9,15,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A missing unique value keeps its insert out
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t where u = 15 for share ;; b> insert into t values (35,9,15,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A range of an index keeps an update out
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; update t set v = 1 where k = 1 ;; b> update t set k = 1 where id = 30 ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A range of an index admits other rows
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; update t set v = 1 where k = 1 ;; b> update t set k = 4, v = 2 where id = 30 ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A range keeps a changed primary key out
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; delete from t where id < 15 ;; b> update t set id = 5 where id = 30 ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A full scan locks the rows that fail its condition
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; update t set v = 2 where v = 1 ;; b> update t set v = 1 where id = 30 ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A lookup locks a row that fails its condition
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; update t set v = 2 where id = 30 and v = 1 ;; b> update t set v = 1 where id = 30 ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A limit locks what it has read
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t where id > 5 order by id limit 1 for update ;; b> insert into t values (7,9,7,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A limit locks no more
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t where id > 5 order by id limit 1 for update ;; b> insert into t values (25,9,25,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A limit locks from the end in descending order
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t order by id desc limit 1 for update ;; b> insert into t values (35,9,35,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- The greatest key is locked with the gap above it
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select max(id) from t for update ;; b> insert into t values (35,9,35,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A join locks the key that it misses
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; update t a left join t b on b.id = a.id + 5 set a.v = 1 where a.id = 10 and b.id is null ;; b> insert into t values (15,9,15,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- A subquery of an insert locks its range
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; insert into t select 40,9,40,0 where not exists (select 1 from t where k = 0) ;; b> insert into t values (5,0,5,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- REPLACE and upserts wait for a range
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; delete from t where k = 0 ;; b> replace into t values (5,0,5,0) ;; c> insert into t values (6,0,6,0) on duplicate key update v = 1 ;; d> insert ignore into t select id + 100, 0, u + 100, 0 from t where id = 30 ;; e> select count(*) from t ;; commit ;; e> select count(*) from t
-- A change within a trigger locks its range
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; create table s(n int) ;; create trigger g after insert on s for each row delete from t where k = new.n ;; begin ;; insert into s values (0) ;; b> insert into t values (5,0,5,0) ;; c> select count(*) from t ;; commit
-- Whoever has found a key missing inserts it first
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t where id = 15 for update ;; b> insert into t values (15,9,16,1) ;; insert into t values (15,9,15,2) ;; commit ;; select v from t where id = 15
-- The same holds for a unique value
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; select id from t where u = 15 for update ;; b> insert into t values (16,9,15,1) ;; insert into t values (15,9,15,2) ;; commit ;; select v from t where u = 15
-- Two that replace the rows of a range take turns
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; b> begin ;; delete from t where k = 2 ;; b> delete from t where k = 2 ;; insert into t values (41,2,41,1) ;; commit ;; b> insert into t values (42,2,42,2) ;; b> commit ;; select * from t order by id
-- A search passes a duplicate that waits for its transaction
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; insert into t values (15,9,15,0) ;; b> insert into t values (15,9,16,0) ;; update t set v = 1 where id between 11 and 19 ;; commit ;; select * from t order by id
-- A locking read waits for an insert into its range
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; insert into t values (15,2,15,0) ;; b> select id from t where k = 2 order by id for update ;; commit
-- NOWAIT fails at an insert, and SKIP LOCKED passes it
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; begin ;; insert into t values (15,2,15,0) ;; b> select id from t where k = 2 for update nowait ;; b> select id from t where k = 2 for update skip locked ;; commit
-- An insert times out
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; b> set innodb_lock_wait_timeout = 1 ;; begin ;; delete from t where k = 0 ;; b> insert into t values (5,0,5,0) ;; do sleep(1.5) ;; commit ;; b> select count(*) from t
-- A partition locks its range
create table t(id int primary key) partition by hash(id) partitions 3 ;; begin ;; select count(*) from t where id > 5 for update ;; b> insert into t values (7) ;; c> select count(*) from t ;; commit
-- A table without a key locks all its rows and gaps
create table t(n int) ;; begin ;; delete from t where n = 1 ;; b> insert into t values (2) ;; c> select count(*) from t ;; commit
-- A scan of a large table keeps writers out
create table d(n int) ;; insert into d values (0),(1),(2),(3),(4),(5),(6),(7) ;; create table t(id int auto_increment primary key, v int) ;; insert into t(v) select 0 from d a, d b, d c, d e ;; analyze table t ;; begin ;; ? update t set v = 2 where v = 1 ;; b> update t set v = 1 where id = 7 ;; c> insert into t(v) values (1) ;; ? d> select sum(v) from t ;; commit ;; ? d> select sum(v) from t
-- READ COMMITTED locks no gaps
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level read committed ;; b> set session transaction isolation level read committed ;; begin ;; update t set v = 1 where k = 1 ;; b> insert into t values (5,1,5,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- READ COMMITTED waits for the insert of a row
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level read committed ;; b> set session transaction isolation level read committed ;; begin ;; insert into t values (15,2,15,0),(16,2,16,0) ;; b> update t set v = 1 where id = 15 ;; commit ;; begin ;; insert into t values (17,2,17,0) ;; b> update t set v = v + 1 where k = 2 ;; commit ;; begin ;; insert into t values (18,2,18,7) ;; b> delete from t where v = 7 ;; commit ;; select * from t order by id
-- READ COMMITTED waits for a row that comes to pass
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level read committed ;; b> set session transaction isolation level read committed ;; begin ;; update t set v = 1 where id = 20 ;; b> select id from t where v = 1 for update ;; commit
-- An update that scans at READ COMMITTED does not
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level read committed ;; b> set session transaction isolation level read committed ;; begin ;; update t set v = 1 where id = 20 ;; b> update t set v = 2 where v = 1 ;; commit ;; select v from t where id = 20
-- A plain read locks at SERIALIZABLE
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level serializable ;; b> set session transaction isolation level serializable ;; begin ;; select count(*) from t where k = 2 ;; b> insert into t values (25,2,25,0) ;; c> select * from t order by id ;; commit ;; c> select * from t order by id
-- It waits for a writer and sees its rows
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level serializable ;; b> set session transaction isolation level serializable ;; b> begin ;; b> select v from t where id = 10 ;; begin ;; update t set v = 1 where id = 20 ;; b> select v from t where id = 20 ;; commit ;; b> select @@transaction_isolation ;; b> commit
-- It does not wait outside a transaction
create table t(id int primary key, k int, u int, v int, key(k), unique(u)) ;; insert into t values (10,1,10,0),(20,2,20,0),(30,3,30,0) ;; set session transaction isolation level serializable ;; b> set session transaction isolation level serializable ;; begin ;; update t set v = 1 where id = 20 ;; b> select v from t where id = 20 ;; commit
-- A duplicate that was ignored stays
create table t(id int primary key, u int, unique(u)) ;; insert into t values (1,1),(2,2) ;; begin ;; insert ignore into t values (1,5),(6,2) ;; b> delete from t where id = 1 ;; c> delete from t where id = 2 ;; d> select count(*) from t ;; commit
-- READ COMMITTED reads on after a wait
create table t(id int primary key, k int, v int, key(k)) ;; insert into t values (10,1,0),(30,3,0) ;; b> set session transaction isolation level read committed ;; begin ;; select v from t where id = 30 for share ;; b> delete from t where k = 3 ;; insert into t values (40,3,0) ;; commit ;; begin ;; select v from t where id = 10 for share ;; b> update t set v = 1 ;; insert into t values (50,5,0) ;; commit ;; b> select * from t order by id
