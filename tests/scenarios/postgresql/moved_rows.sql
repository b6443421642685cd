-- FOR UPDATE follows a row whose key changes while it waits
create table t(id int primary key, who text) ;; insert into t values (1,'ann') ;; begin ;; update t set id = 2 ;; ? b> select id from t where who = 'ann' for update ;; commit
-- It follows several changes, and locks the new key
create table t(id text primary key, who text) ;; insert into t values ('a','ann') ;; begin ;; update t set id = 'b' ;; b> begin ;; b> select id from t for share ;; update t set id = 'c' ;; commit ;; select id from t for update nowait
-- It tests its conditions on the new key
create table t(id int primary key) ;; insert into t values (1), (2) ;; begin ;; update t set id = id * 10 ;; b> select id from t where id < 15 for update ;; commit
-- It does not take the row that has moved to the old key
create table t(id int primary key, who text) ;; insert into t values (1,'ann'), (2,'bob'), (3,'eve') ;; begin ;; update t set id = id - 1 ;; b> select * from t order by who for update ;; commit
-- It ignores a change that was rolled back, and a new row
create table t(id int primary key) ;; insert into t values (1) ;; begin ;; select from t for update ;; b> select id from t for update ;; savepoint s ;; update t set id = 2 ;; rollback to s ;; delete from t ;; insert into t values (2) ;; commit
-- It follows a row of a join
create table t(id int primary key, k int) ;; create table u(k int primary key, s text) ;; insert into t values (1, 7) ;; insert into u values (7, 'x') ;; begin ;; update t set id = 2 ;; b> select id, s from t join u using (k) for update ;; commit
-- It fails if the row has left its partition
create table m(a int, who text) partition by list (a) ;; create table m1 partition of m for values in (1) ;; create table m2 partition of m default ;; insert into m values (1, 'ann') ;; begin ;; update m set a = 2 ;; b> select a from m for update ;; commit
-- An update changes each row once, although the keys have shifted
create table t(id int primary key, n int) ;; insert into t values (1, 10), (2, 20), (3, 30) ;; begin ;; update t set id = id - 1 ;; b> update t set n = n + 1 where n < 30 ;; commit ;; b> select * from t order by 1
-- An update follows two rows that have swapped their keys
create table t(id int primary key, who text) ;; insert into t values (1,'ann'), (2,'bob') ;; begin ;; update t set id = 9 where id = 1 ;; update t set id = 1 where id = 2 ;; update t set id = 2 where id = 9 ;; b> delete from t where who = 'ann' returning id ;; commit
-- A waiting statement skips a new row that has the key of a deleted one
create table t(id int primary key, n int) ;; insert into t values (1, 0), (2, 0), (3, 0), (4, 0) ;; begin ;; delete from t ;; b> update t set n = 9 where id = 1 ;; c> delete from t where id in (2, 3) ;; d> select * from t where id = 4 for update ;; insert into t values (1, 1) ;; insert into t select generate_series(2, 4), 1 ;; commit ;; select * from t order by 1
-- It still changes a row whose replacement was rolled back
create table t(id int primary key, n int) ;; insert into t values (1, 0) ;; begin ;; update t set n = 1 ;; savepoint s ;; delete from t ;; insert into t values (1, 5) ;; rollback to s ;; b> update t set n = n + 1 returning n ;; commit
-- A view with FOR UPDATE locks only the rows that the outer query wants
create table t(id int primary key) ;; insert into t values (1), (2), (3) ;; create view v as select id as k from t for update ;; begin ;; select * from v where k = 2 ;; select * from (select * from t for update) s where id > 2 ;; b> select * from t for update skip locked
-- And only those that a volatile condition or a subquery accepts
create table t(id int primary key) ;; insert into t values (1), (2), (3), (4) ;; create sequence s ;; create view v as select id from t for update ;; begin ;; select * from v where id = (select min(id) from t) ;; select * from v where id + 0 * nextval('s') = 3 ;; select currval('s') ;; b> select * from t for update skip locked
-- Such a condition is tested again after a wait
create table t(id int primary key, n int) ;; insert into t values (1, 0), (2, 0) ;; begin ;; update t set n = 5 where id = 1 ;; b> select * from (select * from t for update) s where n + random() < (select 2) ;; commit

-- A waiting statement skips a key that one transaction has freed and another has taken
create table t(id int primary key, n int) ;; insert into t values (1, 0), (2, 0) ;; begin ;; select from t where id = 1 for update ;; b> select * from t order by id for update ;; d> merge into t using (values (1), (2)) s(id) on t.id = s.id when matched then update set n = n + 1 ;; c> delete from t where id = 2 ;; c> insert into t values (2, 7) ;; commit ;; d> select * from t order by 1
-- So does an update
create table t(id int primary key, n int) ;; insert into t values (1, 0), (2, 0) ;; begin ;; select from t where id = 1 for update ;; b> update t set n = n + 1 returning id ;; c> delete from t where id = 2 ;; c> insert into t values (2, 7) ;; commit
-- MERGE does not match a new row that has the key of a deleted one
create table t(id int primary key, n int) ;; insert into t values (1, 0) ;; begin ;; delete from t ;; b> merge into t using (values (1)) s(id) on t.id = s.id when matched then update set n = 9 when not matched then insert values (s.id, 8) ;; insert into t values (1, 1) ;; commit ;; table t
-- MERGE follows a row whose key has changed
create table t(id int primary key, who text, n int) ;; insert into t values (1, 'ann', 0), (2, 'bob', 0) ;; begin ;; update t set id = id - 1 ;; b> merge into t using (values ('bob')) s(who) on t.who = s.who when matched then update set n = 1 when not matched then insert values (9, s.who, 0) ;; commit ;; b> select * from t order by 1

-- WHERE CURRENT OF follows its row to a new key
create table t(id int primary key, who text) ;; insert into t values (1, 'ann'), (2, 'bob') ;; begin ;; declare c cursor for select * from t order by id for update ;; fetch c ;; update t set id = 9 where current of c ;; update t set id = 1 where id = 2 ;; update t set who = upper(who) where current of c returning * ;; commit
-- It does not mean a new row that has the key
create table t(id text primary key, who text) ;; insert into t values ('a', 'ann') ;; begin ;; declare c cursor for select * from t for update ;; fetch c ;; delete from t ;; insert into t values ('a', 'bob') ;; delete from t where current of c returning * ;; commit

-- FOR UPDATE drops the partner of a left join that the changed row no longer has
create table a(id int primary key, k int, n int) ;; create table d(k int primary key, s text) ;; insert into a values (1, 1, 0), (2, 1, 0) ;; insert into d values (1, 'x'), (2, 'y') ;; begin ;; update a set k = 3 - id, n = 1 ;; b> select a.*, s, e.k from a left join d using (k) left join (select k, s t from d) e on t = s order by id for update of a ;; c> select id from a left join d using (k) where coalesce(s, '') = 'x' order by id for update of a ;; commit

-- A waiting statement skips a row that was deleted and inserted again unchanged
create table t(id int primary key, n int) ;; insert into t values (1, 0) ;; begin ;; delete from t ;; insert into t values (1, 0) ;; b> update t set n = 1 where id = 1 ;; c> select * from t for update ;; d> delete from t ;; commit ;; table t

-- A waiting statement acts on a row that a very large delete has updated, and skips one that it has deleted
create table t(id int primary key, n int) ;; insert into t select i, 0 from generate_series(0, 70001) i ;; begin ;; update t set n = 5 where id < 2 ;; delete from t where id > 1 ;; b> update t set n = n + 1 where id < 3 ;; c> select id from t where id = 2 for update ;; commit ;; b> select * from t order by id
