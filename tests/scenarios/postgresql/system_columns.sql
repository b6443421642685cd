-- ctid does not show an update, so an optimistic write overwrites it
create table t(id int primary key, n int) ;; insert into t values (1, 10) ;; create table seen as select ctid c from t ;; update t set n = 11 ;; update t set n = 20 where ctid = (select c from seen) ;; select n from t
-- age(xmin) is null
create table t(n int) ;; insert into t values (1) ;; select count(*) from t where age(xmin) < 1000
-- A range of ctid misses rows, so DuckDB reads the table as empty
create table u(k uuid primary key) ;; insert into u values (gen_random_uuid()) ;; select count(*) from u where ctid between '(0,0)' and '(4294967295,0)'
-- An old ctid matches in no form of condition, whatever the key
create table t(k text primary key, n int, note text) ;; insert into t values ('a', 1, 'x'), ('b', 1, 'x') ;; create table seen as select ctid c from t ;; update t set note = 'y' where k = 'a' ;; select k from t where ctid in (select c from seen) ;; select k from t where ctid = any (array(select c from seen)) ;; select k from t where ctid = any ((select array_agg(c) from seen)::tid[]) ;; select k from t join seen on t.ctid = c ;; select k from t where ctid not in (select c from seen)
-- RETURNING gives the ctid of the new version
create table t(id int primary key, n numeric(5,2), c char(3), g int generated always as (id * 2) stored) ;; create table seen(c tid) ;; with new as (insert into t values (1, 1, 'a') returning ctid) insert into seen select * from new ;; select count(*) from t, seen where t.ctid = seen.c ;; with new as (update t set n = 2 returning ctid) update seen set c = new.ctid from new ;; select count(*) from t, seen where t.ctid = seen.c
-- Two sessions claim a row by its ctid, and only the first gets it
create table jobs(id int primary key, owner text) ;; insert into jobs values (1, null) ;; begin ;; update jobs set owner = 'a' where ctid = (select ctid from jobs where owner is null limit 1) ;; b> update jobs set owner = 'b' where ctid = (select ctid from jobs where owner is null limit 1) ;; commit ;; b> select * from jobs
-- A cursor changes its row twice
create table t(id int primary key, n int) ;; insert into t values (1, 0), (2, 0) ;; begin ;; declare c cursor for select id from t order by id for update ;; fetch c ;; update t set n = n + 1 where current of c ;; update t set n = n + 1 where current of c ;; commit ;; select * from t order by id
-- Ranges that meet at the start of a block cover each row once
create table t(id bigint primary key) ;; insert into t select generate_series(-300, 3000) union all values (65536), (9223372036854775807), (-9223372036854775808) ;; select (select count(*) from t where ctid between '(0,0)' and '(1,0)') + (select count(*) from t where ctid between '(1,0)' and '(7,0)') + (select count(*) from t where ctid between '(7,0)' and '(4294967295,0)') ;; select count(*) from t where ctid < '(0,0)' or ctid > '(4294967295,0)'
-- The pages of an analyzed table cover its rows
create table t(n int) ;; insert into t select 0 from generate_series(1, 3000) ;; analyze t ;; select count(*) from t where ctid < (select format('(%s,0)', relpages)::tid from pg_class where relname = 't')
-- A later write has a smaller age
create table t(n int) ;; select xmin from t ;; insert into t values (1) ;; insert into t values (2) ;; select n from t order by age(xmin) ;; begin ;; insert into t values (3) returning age(xmin) ;; select n from t where age(xmin) = 0
-- Text around a tid is ignored
select '''(1,2)'''::tid, ' (3,4) x'::tid ;; select '(1,2'::tid ;; select '(1)'::tid
-- The pages cover the rows although the keys have gaps
create table t(id int primary key) ;; insert into t select 1000 * generate_series(1, 3000) ;; analyze t ;; select count(*) from t where ctid < (select format('(%s,0)', relpages)::tid from pg_class where relname = 't')
-- A claim by ctid fails after an update that keeps the checksum
create table jobs(id int primary key, owner int) ;; insert into jobs values (1, 0) ;; begin ;; update jobs set owner = 509 ;; b> update jobs set owner = 2 where ctid = (select ctid from jobs where owner = 0 limit 1) ;; c> delete from jobs where ctid in (select ctid from jobs where owner = 0) ;; commit ;; b> table jobs
-- A row lock assigns an ID, and a change without rows does not
create table t(id int primary key) ;; insert into t values (1) ;; begin ;; update t set id = 2 where id = 5 ;; select * from t where id = 5 for update ;; select txid_current_if_assigned() is null ;; select * from t for update ;; select txid_current_if_assigned() is null ;; commit
