-- LOCK TABLES WRITE shows no half transfer
create table a(id int primary key, n int) ;; insert into a values (1,100),(2,0) ;; lock tables a write ;; update a set n = n - 100 where id = 1 ;; ? b> select sum(n) from a ;; update a set n = n + 100 where id = 2 ;; unlock tables
-- It keeps readers out of each of several tables
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; create table u(n int) ;; lock tables t read, u write ;; b> select count(*) from u ;; c> select count(*) from t ;; insert into u values (1) ;; unlock tables
-- It waits for a transaction that has read
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; begin ;; select n from t ;; b> lock tables t write ;; b> update t set n = 1 ;; select n from t ;; commit ;; b> unlock tables
-- It lasts through a schema change
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; lock tables t write ;; b> select count(*) from t ;; c> update t set n = id ;; alter table t add key (n) ;; alter table t disable keys ;; insert into t values (2,0) ;; unlock tables ;; c> select n from t order by id
-- lock_wait_timeout ends the wait of a schema change
create table t(n int) ;; begin ;; insert into t values (1) ;; b> set lock_wait_timeout = 1 ;; ? b> alter table t add m int ;; do sleep(2) ;; commit
-- It ends the waits for a reader
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; begin ;; select n from t ;; b> set lock_wait_timeout = 1 ;; b> drop table t ;; c> set lock_wait_timeout = 1 ;; c> truncate t ;; d> set lock_wait_timeout = 1 ;; d> lock tables t write ;; do sleep(3.5) ;; commit ;; select n from t
-- It ends the waits for LOCK TABLES
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; create table u(n int) ;; lock tables t read, u write ;; b> set lock_wait_timeout = 1 ;; b> update t set n = 1 ;; c> set lock_wait_timeout = 1 ;; c> select n from u ;; do sleep(2) ;; unlock tables
-- Each timeout leaves the other's waits alone
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; create table u(n int) ;; begin ;; update t set n = 1 ;; d> lock tables u read ;; b> set lock_wait_timeout = 1 ;; b> update t set n = n + 1 ;; c> set innodb_lock_wait_timeout = 1 ;; c> insert into u values (1) ;; do sleep(1.5) ;; commit ;; d> unlock tables ;; b> select n from t
-- A schema change waits for a transaction that has read
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; begin ;; select * from t ;; b> alter table t drop n ;; select * from t ;; commit ;; b> select * from t
-- If that transaction then writes, it is a deadlock
create table t(id int primary key, n int) ;; insert into t values (1,0) ;; begin ;; select * from t ;; b> alter table t add m int ;; update t set n = 1 ;; b> select * from t
-- ALGORITHM = INSTANT prevents a rewrite
create table t(id int primary key, n varchar(9)) ;; alter table t modify n int, algorithm = instant
-- A key that is built beside writers is an ordinary key
create table t(id int primary key, s varchar(9), n int) ;; insert into t values (1,'a',1),(2,'B',1) ;; alter table t add unique k (s), add key (n, s(2)), lock = none ;; show create table t ;; insert into t values (3,'b',1) ;; alter table t add key j (id, n), add unique (n), algorithm = inplace, lock = none ;; show create table t ;; select id from t where s = 'A' ;; drop index k on t lock none ;; create index k on t (n) algorithm = inplace lock = none ;; show create table t
-- A rollback to a savepoint ends the reads since, as mysqldump needs
create table t(n int) ;; start transaction with consistent snapshot ;; savepoint s ;; select * from t ;; rollback to savepoint s ;; b> alter table t add m int ;; c> select count(m) from t
-- RENAME TABLE goes before the writer behind it
create table a(n int) ;; begin ;; insert into a values (1) ;; b> rename table a to o ;; c> insert into a values (2) ;; commit ;; select * from o
-- That writer finds the table that has taken the name
create table a(n int primary key) ;; create table b(n int primary key) ;; begin ;; insert into a values (1) ;; b> rename table a to o, b to a ;; c> insert into a values (2) ;; commit ;; select * from a ;; select * from o
-- ALTER TABLE goes before the writer behind it
create table a(n int primary key) ;; begin ;; insert into a values (1) ;; b> alter table a add m int, add key(m) ;; c> insert into a(n) values (2) ;; commit ;; select * from a
-- So does DROP TABLE
create table a(n int primary key) ;; begin ;; insert into a values (1) ;; b> drop table a ;; c> insert into a(n) values (2) ;; commit
-- So does TRUNCATE
create table a(n int primary key) ;; begin ;; insert into a values (1) ;; b> truncate a ;; c> insert into a(n) values (2) ;; commit ;; select * from a
-- A new trigger fires for the writer behind it
create table a(n int primary key) ;; begin ;; insert into a values (1) ;; b> create trigger g before insert on a for each row set new.n=new.n*10 ;; c> insert into a(n) values (2) ;; commit ;; select * from a
-- RENAME TABLE goes before a writer that has waited longer for LOCK TABLES
create table t(n int) ;; create table g(n int) ;; create table o(n int) ;; lock tables t write, o write ;; b> insert into t values (1) ;; c> rename table t to o, g to t ;; d> insert into t values (2) ;; drop table o ;; unlock tables ;; select * from t order by n ;; select * from o
-- LOCK TABLES locks what triggers read and write
create table t(n int) ;; create table r(n int) ;; create table w(n int) ;; create table f(n int) ;; create table x(n int) ;; create table free(n int) ;; create view v as select n from r ;; create function h() returns int reads sql data return (select count(*) from f) ;; create procedure p() update x set n=n+1 ;; create trigger g after insert on t for each row insert into w select h() from v ;; create trigger k after delete on w for each row call p ;; insert into r values (1) ;; lock tables t write ;; b> select * from r ;; b> insert into free values (1) ;; b> insert into r values (2) ;; c> insert into f values (2) ;; d> select count(*) from w ;; e> select count(*) from x ;; insert into t values (1) ;; insert into x values (1) ;; insert into r values (3) ;; unlock tables ;; select * from w
-- It does not for a read lock, and skips a missing table
create table t(n int) ;; create table w(n int) ;; create trigger g after insert on t for each row begin insert into w values (1); delete from nowhere.gone; delete from gone; end ;; lock tables t read ;; b> insert into w values (1) ;; c> select * from w ;; lock tables t write ;; select * from t
-- It follows the triggers that those writes fire, and their procedures
create table t(n int) ;; create table w(n int primary key) ;; create table x(n int) ;; create procedure p() update x set n=n+1 ;; create trigger g after insert on t for each row replace into w values (1) ;; create trigger k after delete on w for each row call p ;; lock tables t write ;; b> select count(*) from x ;; insert into x values (1) ;; unlock tables
