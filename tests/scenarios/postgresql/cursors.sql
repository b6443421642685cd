-- A loop that claims one job with SKIP LOCKED leaves the queue to others
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; create function claim() returns int language plpgsql as $$ declare r record; begin for r in select id from j order by id for update skip locked loop return r.id; end loop; return null; end $$ ;; begin ;; ? select claim() ;; ? b> select claim() ;; commit
-- A loop in a block locks ten rows ahead, and then fifty
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; do $$ declare r record; begin for r in execute 'select id from j order by id for update' loop exit when r.id = 11; end loop; end $$ ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; commit
-- A loop over a cursor locks one row at a time
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; do $$ declare c cursor for select id from j order by id for update; begin for r in c loop exit when r.id = 3; end loop; end $$ ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; commit
-- A cursor locks the rows that it fetches
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select id from j order by id for update skip locked ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; ? fetch 1 from c ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; move 5 in c ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; commit
-- A fetch skips what was locked after DECLARE
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select id from j order by id for update skip locked ;; b> begin ;; b> select from j where id < 4 for update ;; fetch 2 from c ;; commit ;; b> commit
-- A fetch tests a row that was changed after DECLARE again
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select * from j where n < 5 order by id for update ;; b> update j set n = 9 where id = 1 ;; b> update j set n = 2 where id = 2 ;; b> delete from j where id = 3 ;; b> insert into j values (0, 0) ;; fetch 2 from c ;; commit
-- At REPEATABLE READ it fails
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin isolation level repeatable read ;; declare c cursor for select * from j order by id for update ;; fetch 1 from c ;; b> update j set n = 9 where id = 2 ;; fetch 1 from c ;; commit
-- A fetch waits for a lock, within the present timeout
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; b> begin ;; b> select from j where id = 2 for update ;; begin ;; declare c cursor for select id from j order by id for update ;; set lock_timeout = '50ms' ;; fetch 1 from c ;; fetch 1 from c ;; rollback ;; b> commit
-- A cursor skips the rows that its transaction has changed
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; update j set n = 1 where id = 4 ;; declare c cursor for select * from j order by id for update ;; update j set n = 7 where id = 1 ;; delete from j where id = 2 ;; insert into j values (0, 0) ;; fetch 2 from c ;; update j set n = 8 where current of c ;; fetch 1 from c ;; delete from j where current of c ;; commit ;; select * from j where id < 7 order by id
-- A rollback to a savepoint frees the rows that were fetched since
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select id from j order by id for update ;; savepoint s ;; fetch 3 from c ;; rollback to s ;; fetch 1 from c ;; b> select id from j where id < 6 order by id for update skip locked ;; commit
-- A cursor keeps others from altering the table that it will lock
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select * from j order by id for update ;; b> alter table j add z int ;; fetch 1 from c ;; commit ;; b> select * from j where id = 1
-- And its own transaction too
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select * from j order by id for update ;; create table other(n int) ;; fetch 1 from c ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; truncate j ;; rollback
-- A subquery, a WITH query, INTO and a SQL function lock the rows that are read
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; create function claim() returns int language sql as 'select id from j order by id for update' ;; begin ;; select claim() ;; do $$ declare x int; begin select id into x from j order by id for update; end $$ ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; with s as (select id from j order by id for update) select * from s limit 3 ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; declare c cursor for select * from (select id from j order by id for update) s ;; fetch 5 from c ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; commit
-- A loop skips the rows that its body has changed, and may commit
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; do $$ declare r record; c int := 0; begin for r in select * from j order by id for update loop c := c + 1; update j set n = c where id in (r.id + 1, r.id + 20); if r.id > 50 then commit; end if; end loop; insert into j values (0, c); end $$ ;; select n from j where id = 0
-- A fetch follows a row whose key has changed
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; begin ;; declare c cursor for select id from j where n = 0 order by id for update ;; b> update j set id = 500 where id = 1 ;; fetch 1 from c ;; update j set n = 3 where current of c ;; commit ;; select * from j where n = 3
-- A function returns a cursor that has locked nothing
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; create function jobs() returns refcursor language plpgsql as $$ declare c refcursor := 'c'; begin open c for select id from j order by id for update; return c; end $$ ;; begin ;; select jobs() ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; ? fetch 2 from c ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; commit
-- A cursor locks the fetched rows of partitions
create table j(id int) partition by range (id) ;; create table j1 partition of j for values from (0) to (5) ;; create table j2 partition of j default ;; insert into j select generate_series(1,20) ;; begin ;; declare c cursor for select id from j order by id for update ;; ? fetch 7 from c ;; ? b> select min(id), count(*) from (select id from j for update skip locked) s ;; commit

-- A loop that exits at once calls a function once
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; do $$ declare r record; begin for r in select send(n) from t loop exit; end loop; end $$ ;; select count(*) from log
-- The calls of a loop's query take turns with its body
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; create table seen(n bigint) ;; do $$ declare r record; begin for r in select send(n) from t limit 3 loop insert into seen select count(*) from log; end loop; end $$ ;; select * from seen order by 1
-- A commit in a loop computes the remaining rows
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; do $$ declare r record; begin for r in select send(n) s from t loop commit; insert into log values (-r.s); exit when r.s = 3; end loop; end $$ ;; select count(*), min(n) from log
-- A loop misses what its body writes
create table t as select generate_series(1,2500) n ;; do $$ declare r record; begin for r in select n from t loop insert into t values (-r.n); update t set n = 0 where n = 2400 and r.n = 1; if r.n = 1500 then commit; end if; end loop; end $$ ;; select count(*), sum(n) from t
-- A loop can leave an endless query
create table log(n int) ;; do $$ declare r record; begin for r in with recursive s(n) as (select 1 union all select n + 1 from s) select n from s loop insert into log values (r.n); exit when r.n = 1200; end loop; end $$ ;; select count(*) from log
-- A loop need not reach a row that fails
do $$ declare r record; begin for r in select 1 / (500 - n) from generate_series(1,900) n loop exit; end loop; end $$ ;; do $$ declare r record; begin for r in select 1 / (500 - n) from generate_series(1,900) n loop null; end loop; end $$
-- A handler in a loop leaves its query open
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; do $$ declare r record; begin for r in select send(n) s from t limit 4 loop begin insert into log values (100 / (r.s - 2)); exception when others then null; end; end loop; end $$ ;; select n from log order by 1
-- A loop goes on after its body has changed the schema around its table
create table j(id int primary key, n int default 0) ;; insert into j select generate_series(1,100) ;; do $$ declare r record; begin for r in select id, random() from j order by id limit 3 loop execute format('create table c%s(id int references j)', r.id); end loop; end $$ ;; select count(*) from pg_tables where tablename ~ '^c[0-9]$'
-- A loop misses a bulk load into a table that it reads
create table t as select generate_series(1,1500) n ;; create table log(n int) ;; do $$ declare r record; c int := 0; begin create temp table done(n int primary key); for r in select n from t where (select count(*) from done where done.n = t.n) = 0 loop if c = 0 then insert into done select generate_series(1,20000); end if; c := c + 1; end loop; insert into log values (c); end $$ ;; select * from log
-- A loop in a stable function reads the snapshot of its caller
create table t as select generate_series(1,1200) n ;; create function total() returns int stable language plpgsql as $$ declare r record; s int := 0; begin for r in select n from t loop s := s + r.n; end loop; return s; end $$ ;; update t set n = total() where n < 4 ;; select n from t where n > 1200
-- Each loop uses up the name of a cursor
create function f() returns refcursor language plpgsql as $$ declare c refcursor; r record; begin for r in select 1 loop end loop; open c for select 1; return c; end $$ ;; select f()

-- A cursor calls a function for the rows that it fetches
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; begin ;; declare c cursor for select send(n) from t ;; select count(*) from log ;; fetch 2 from c ;; select count(*) from log ;; delete from t ;; fetch 1 from c ;; close c ;; select count(*) from log ;; commit
-- The same within a union, a join and a subquery
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; begin ;; declare c cursor for select (select send(n)) from t union all select send(a.n) from t a join t b using (n) ;; fetch 2 from c ;; update t set n = 0 ;; select count(*) from log ;; fetch 1 from c ;; select count(*) from log ;; commit
-- The same after a sort
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; begin ;; declare c cursor for select send(n) from t order by n desc ;; fetch 2 from c ;; select count(*) from log ;; commit
-- Its function sees later rows and settings, and its subquery does not
create table inv(no int, who text) ;; create table q(w text) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int language plpgsql as $$ begin return (select coalesce(max(no), 0) + 1 from inv); end $$ ;; create function tag() returns text language plpgsql as $$ begin return current_setting('app.tag'); end $$ ;; begin ;; set app.tag = 'x' ;; declare c cursor for select next_no(), tag(), (select count(*) from inv where who = w) from q ;; fetch 1 from c ;; insert into inv values (7, 'b') ;; set app.tag = 'y' ;; fetch 1 from c ;; commit
-- A commit computes the rest of a held cursor
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; begin ;; declare c no scroll cursor with hold for select send(n) from t ;; fetch 1 from c ;; select count(*) from log ;; commit ;; select count(*) from log ;; fetch 2 from c ;; select count(*) from log
-- It fails if one of those rows does
create table log(n int) ;; create table t as select generate_series(1,500) n ;; create function send(int) returns int language sql as 'insert into log values ($1) returning $1' ;; begin ;; declare c cursor with hold for select send(n) / (n - 9) from t ;; fetch 1 from c ;; commit ;; select count(*) from log ;; fetch 1 from c
-- A cursor fails at the row that fails
begin ;; declare c cursor for select 6 / (3 - n) from generate_series(1,5) n ;; fetch 2 from c ;; fetch 1 from c ;; rollback
-- A cursor outlasts the changes of its transaction
create table t(n int primary key) ;; begin ;; insert into t select generate_series(1,3000) ;; declare c cursor for select n from t order by n ;; fetch 1 from c ;; delete from t where n > 1000 ;; move 2997 in c ;; fetch all from c ;; commit

-- A SQL function in a select list locks only the rows that are read
create table t(id int primary key) ;; insert into t select generate_series(1, 5) ;; create function claim() returns setof t language sql as 'select * from t order by id for update skip locked' ;; begin ;; select claim() limit 2 ;; b> begin ;; b> select (claim()).id limit 1 ;; c> select * from claim() limit 1
-- It runs its earlier statements once, and its last one as far as it is read
create table log(n int) ;; create sequence s ;; create function f(k int) returns setof bigint language sql as 'insert into log values (k); select nextval(''s'') from generate_series(1, 4)' ;; select f(g) from generate_series(1, 3) g limit 6 ;; select currval('s') ;; table log ;; select f(7), f(8) limit 2 ;; select exists (select f(9)) ;; select currval('s')
-- In a cursor, it keeps its snapshot between the fetches
create table t(id int primary key) ;; insert into t values (1), (2), (3) ;; create sequence s ;; create function f() returns table(id bigint, n int) language sql as 'select id, nextval(''s'') from t order by id' ;; begin ;; declare c cursor with hold for select f() ;; fetch 1 from c ;; select nextval('s') ;; delete from t ;; b> insert into t values (4) ;; fetch 1 from c ;; commit ;; select currval('s') ;; fetch all from c
-- It need not reach a row that fails, or the end of an endless query
create function f() returns setof int stable language sql as 'select 6 / (3 - g) from generate_series(1, 5) g' ;; select f() limit 2 ;; select f() ;; create function naturals() returns setof int language sql as 'with recursive r(n) as (select 1 union all select n + 1 from r) table r' ;; select sum(n) from (select naturals() n limit 2500) s
-- It keeps its owner and its settings for the later rows
create role ann ;; create function f() returns setof text security definer set timezone = 'Asia/Tokyo' language sql as 'select concat_ws('' '', current_user, current_setting(''timezone''), random() < 2) from generate_series(1, 3)' ;; alter function f owner to ann ;; select f(), current_user::text
-- It misses the rows that its caller inserts
create table t(n int) ;; insert into t values (1), (2) ;; create function f() returns setof int language sql as 'select n + 10 + 0 * random()::int from t' ;; insert into t select f() returning n
-- A function that ends in a data change, and one in PL/pgSQL, run to their end
create table t(n int) ;; create sequence s ;; create function f() returns setof int language sql as 'insert into t values (1), (2), (3) returning n' ;; create function g() returns setof bigint language plpgsql as $$ begin return query select nextval('s') from t; end $$ ;; select f() limit 1 ;; select g() limit 1 ;; select count(*), currval('s') from t

-- Workers claim different jobs through WITH and subqueries
create table j(id int primary key, st text) ;; insert into j select g, 'new' from generate_series(1,5) g ;; begin ;; with c as (select id from j where st='new' order by id for update skip locked limit 2) update j set st='a' from c where j.id=c.id returning j.id ;; b> begin ;; b> update j set st='b' where id = (select id from j where st='new' order by id for update skip locked limit 1) returning id ;; c> delete from j where id in (select id from j where st='new' order by id limit 1 for update skip locked) returning id ;; d> select id from j order by id for update skip locked
-- A limit stops the advisory locks of further rows
create table j(id int primary key) ;; insert into j select generate_series(1,50) ;; select id from j where pg_try_advisory_lock(id) limit 1 ;; select count(*) from pg_locks where locktype='advisory' ;; b> select id from (select id from j order by id) s where pg_try_advisory_xact_lock(id) limit 2 ;; c> select id, pg_try_advisory_lock(id+100) from j order by id desc limit 2 ;; select count(*) from pg_locks where locktype='advisory'
-- INTO and a loop read a SQL function only in part
create table t(id int primary key) ;; insert into t select generate_series(1,30) ;; create function c() returns setof int language sql as 'select id from t order by id for update' ;; begin ;; do $$ declare x int; begin select c() into x; end $$ ;; b> select min(id) from (select id from t for update skip locked) s ;; do $$ declare x int; begin for x in select c() loop exit; end loop; end $$ ;; b> select min(id) from (select id from t for update skip locked) s
-- A cursor with a stable function scrolls
create table t as select generate_series(1,5) n ;; begin ;; declare c scroll cursor for select n, to_char(n, '99') from t order by n ;; fetch last from c ;; fetch prior from c ;; fetch first from c ;; declare d scroll cursor with hold for select to_char(n, '99') from t order by n ;; fetch 2 from d ;; commit ;; fetch prior from d ;; fetch all from d ;; fetch backward all from d
