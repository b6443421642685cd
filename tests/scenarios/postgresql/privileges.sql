-- A superuser's function cannot read through a view whose owner has lost the right
create table secret(n int) ;; insert into secret values (1) ;; create user ann password 'secret' ;; create user bob ;; grant select on secret to bob ;; create view v as select * from secret ;; alter view v owner to bob ;; create function f() returns int security definer language sql as 'select n from v' ;; revoke select on secret from bob ;; ? ann> select f()
-- A superuser reads and writes through a view as its owner
create user ann password 'secret' ;; create table t(n int) ;; insert into t values (1) ;; create view v as select * from t ;; create view above as select * from v ;; alter view v owner to ann ;; select * from v ;; select * from above ;; insert into v values (2) ;; grant select on t to ann ;; select * from above ;; delete from v ;; begin isolation level repeatable read ;; select * from v ;; update v set n = 2 ;; rollback ;; alter view v set (security_invoker) ;; delete from v
-- A superuser cannot read passwords through another role's view
create user ann password 'secret' ;; create view v as select count(*) > 0 from pg_authid ;; alter view v owner to ann ;; select * from v
-- A superuser's materialized view and copy read through the owner
create user ann password 'secret' ;; create table t(n int) ;; insert into t values (1) ;; create view v as select * from t ;; alter view v owner to ann ;; create materialized view m as select * from v ;; create table c as select * from v ;; do $$ begin perform n from v; end $$

-- REVOKE ON ALL FUNCTIONS includes an extension's functions
create extension pgcrypto ;; create user ann password 'secret' ;; revoke execute on all functions in schema public from public ;; ann> select length(digest('a', 'md5'))
-- One function of an extension can be granted
create extension pgcrypto ;; create user ann password 'secret' ;; create view v as select length(gen_random_bytes(2)) ;; grant select on v to ann ;; ann> select length(digest('a', 'md5')) ;; ann> select length(digest('a'::bytea, 'md5')) ;; revoke all on all functions in schema public from public ;; grant execute on function digest(text, text) to ann ;; ann> select length(digest('a', 'md5')) ;; ann> select length(digest('a'::bytea, 'md5')) ;; ann> select * from v ;; ann> do $$ declare b bytea; begin b := gen_random_bytes(1); end $$ ;; select has_function_privilege('ann', 'digest(text, text)', 'execute'), has_function_privilege('ann', 'digest(bytea, text)', 'execute') ;; select cardinality(proacl) from pg_proc where proname = 'digest' order by 1 ;; drop user ann ;; grant execute on all routines in schema public to ann ;; ann> select length(digest('a', 'md5')) ;; ann> select length(digest('a'::bytea, 'md5')) ;; ann> select * from v ;; drop owned by ann ;; ann> select length(digest('a', 'md5')) ;; ann> select length(digest('a'::bytea, 'md5'))

-- An index's function runs as the table's owner
create user ann ;; create function f(int) returns int immutable language plpgsql as $$ begin if current_user <> 'ann' then raise 'not the owner'; end if; return $1; end $$ ;; create table t(n int) ;; insert into t values (1) ;; alter table t owner to ann ;; create index on t (f(n))
-- So do the functions that it calls, and those of a condition
create user ann password 'secret' ;; create function who() returns text immutable language sql as 'select current_user::text' ;; create function f(int) returns int immutable language plpgsql as $$ begin if who() <> 'ann' then raise 'not the owner'; end if; return $1; end $$ ;; create table t(n int) ;; insert into t values (1) ;; alter table t owner to ann ;; create unique index on t (f(n)) ;; create index on t (n) where f(n) > 0 ;; reindex table t ;; analyze t ;; ann> insert into t values (2) ;; ann> insert into t values (2) ;; alter table t alter n type int using n + 1

-- A role's read-only default holds
create user ann password 'secret' ;; create table t(n int) ;; insert into t values (1) ;; grant all on t to ann ;; alter role ann set default_transaction_read_only = on ;; ann> insert into t values (2) ;; ann> begin ;; ann> delete from t ;; ann> rollback ;; ann> truncate t ;; ann> select * from t
