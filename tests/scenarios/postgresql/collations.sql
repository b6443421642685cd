-- An argument's collation does not reach the body
create table u(name text collate "en-x-icu") ;; insert into u values ('apple'),('Banana') ;; create function before_b(a text) returns bool language plpgsql as $$ begin return a < 'B'; end $$ ;; select count(*) from u where before_b(name)
-- So a case-insensitive comparison fails there
create collation ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false) ;; create table u(email text collate ci) ;; insert into u values ('Ann@x') ;; create function same(a text, b text) returns bool language plpgsql as $$ begin return a = b; end $$ ;; select count(*) from u where same(email, 'ann@x')
-- A pattern under COLLATE "C" takes letters that are not ASCII
create table u(login text collate "C" check (login ~ '^[[:alnum:]]+$')) ;; insert into u values ('аdmin')
-- A function in SQL has the collation of its arguments, whether or not it is inlined
create table u(name text collate "en-x-icu") ;; insert into u values ('apple'),('Banana') ;; create function named(a text) returns bool language sql as $$ select a < 'B' $$ ;; create function numbered(text) returns bool language sql as $$ select $1 < 'B' $$ ;; create function queried(a text) returns bool language sql as $$ select a < x from (values ('B')) v(x) $$ ;; select name, named(name), named(name || ''), numbered(name), queried(name), named(name collate "C"), queried(name collate "C") from u order by 1
-- A body in the standard's form does not
create table u(name text collate "en-x-icu") ;; insert into u values ('apple') ;; create function f(a text) returns bool return a < 'B' ;; select f(name) from u
-- One function is called with two collations, and its local variables follow
create function f(a text) returns bool language plpgsql as $$ declare x text := 'a'; y varchar := 'B'; begin return x < y; end $$ ;; select f('' collate "en-x-icu"), f('' collate "C"), f('' collate "en-x-icu") ;; select f('' collate "C")
-- Two explicit collations conflict in a call
create function f(a text, b text) returns bool language plpgsql as $$ begin return true; end $$ ;; select f('a' collate "C", 'b' collate "en-x-icu")
-- A trigger's row has the collations of its columns
create collation ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false) ;; create table u(email text collate ci, plain text collate "C", changed bool, seen bool[]) ;; create function f() returns trigger language plpgsql as $$ declare r record := new; begin new.changed := new.email <> old.email; new.seen := array[new.plain = 'X', r.email = 'ANN', (new).email = 'ANN']; return new; end $$ ;; create trigger t before update on u for each row execute function f() ;; insert into u values ('ann', 'x') ;; update u set email = 'Ann' returning * ;; alter table u alter email type text collate "C" ;; b> update u set email = 'ann' returning *
-- So has a transition table
create table u(name text collate "en-x-icu") ;; create table log(least text) ;; create function f() returns trigger language plpgsql as $$ begin insert into log select min(name) from added; return null; end $$ ;; create trigger t after insert on u referencing new table as added execute function f() ;; insert into u values ('apple'),('Banana') ;; select * from log
-- Records, row types and %TYPE have the collations of their columns
create table u(name text collate "en-x-icu") ;; insert into u values ('apple') ;; create function f(p u) returns bool[] language plpgsql as $$ declare r record; w u%rowtype; n u.name%type := 'apple'; begin select * into w from u; for r in select name, lower(name) as low from u loop return array[r.name < 'B', r.low < 'B', w.name < 'B', n < 'B', p.name < 'B']; end loop; end $$ ;; select f(u) from u
-- A check and an index keep the collation of a call
create function before_b(a text) returns bool immutable language plpgsql as $$ begin return a < 'B'; end $$ ;; create table u(name text collate "en-x-icu" check (before_b(name))) ;; create unique index on u (before_b(name)) ;; insert into u values ('apple') ;; insert into u values ('Avocado') ;; insert into u values ('cherry') ;; select * from u where before_b(name)
-- Classes, word boundaries and cases under COLLATE "C"
create table u(s text collate "C", p text) ;; insert into u values ('é', '\w'), ('éa', '\ma'), ('É', '(?i)é'), ('a', '(?i)[A-C]'), ('B', '(?i)b'), ('b', '(?i)[^B]'), ('a', '(?i)[[:upper:]]'), ('é', '\W'), ('aé', 'a\y'), ('éé', 'é\Yé'), ('«', '[[:punct:]]'), ('é', '[^[:alpha:]]'), ('é', '***=é'), ('é', '[\w]') ;; select s, p, s ~ p from u order by 1, p collate "C"
-- The functions on patterns under COLLATE "C"
create table u(s text collate "C") ;; insert into u values ('café au lait') ;; select regexp_replace(s, '\w+', 'x', 'g'), substring(s from '\w+'), regexp_count(s, '[[:alpha:]]'), s ~* 'CAFÉ', s ~* 'CAF', s similar to '[[:alpha:] ]+', regexp_split_to_array(s, '\W+') from u ;; select regexp_matches(s, '\w+', 'g') from u ;; select w from u, regexp_split_to_table(s, '\W+') w
-- A query of many rows, which storage filters and groups, keeps its own collation and casts
create table w as select (array['B', 'n', 'a'])[g % 3 + 1] collate "en-x-icu" w, (array[9, 100, 1.0, 1.00])[g % 4 + 1] n from generate_series(1, 30000) g ;; select count(*) from w where w collate "C" < 'a' ;; select min(w collate "C"), max(n::text collate "C"), count(*) filter (where n::text = '1.0') from w ;; select n::text, count(*) from w group by 1 order by 1
