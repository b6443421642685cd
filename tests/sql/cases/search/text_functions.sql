SELECT to_tsvector('Six copies of each page are written; the read-only replicas mail ops@example.org about v1.2.3 and -4.5e3');
: to_tsvector tsvector
| '-4.5e3':18 'copi':2 'mail':13 'ops@example.org':14 'page':5 'read':10 'read-on':9 'replica':12 'six':1 'v1.2.3':16 'written':7

SELECT to_tsvector('simple', '<p class="x">See https://example.org:80/a?b=1 or /var/log/db.log &amp; ../up</p><script>no</script>');
: to_tsvector tsvector
| '/a?b=1':4 '/up':7 '/var/log/db.log':6 'example.org:80':3 'example.org:80/a?b=1':2 'or':5 'see':1

SELECT to_tsvector('french', 'les égoïstes écrivaient rapidement'), to_tsvector('german', 'die Häuser wurden verwendet');
: to_tsvector tsvector | to_tsvector tsvector
| 'le':1 'rapid':4 'écriv':3 'égo':2 | 'haus':2 'verwendet':4 'wurd':3

SELECT to_tsvector('russian', 'шофёры и pages'), to_tsvector('lithuanian', 'seserys'), to_tsvector('pg_catalog.spanish', 'las réplicas');
: to_tsvector tsvector | to_tsvector tsvector | to_tsvector tsvector
| 'page':3 'шофер':1 | 'ses':1 | 'replic':2

SELECT to_tsvector('klingon', 'x');
! 42704

SELECT to_tsquery('copies:*AB & !(the <-> logs | pages <-> of <-> disks)'), plainto_tsquery('the lost copies'), phraseto_tsquery('copies of the log');
: to_tsquery tsquery | plainto_tsquery tsquery | phraseto_tsquery tsquery
| "'copi':*AB & !( 'log' | 'page' <2> 'disk' )" | 'lost' & 'copi' | 'copi' <3> 'log'

SELECT websearch_to_tsquery('"redo logs" or pages -disks'), to_tsquery('the'), numnode('a & !b'), querytree('a & !b'), querytree('!b');
: websearch_to_tsquery tsquery | to_tsquery tsquery | numnode integer | querytree text | querytree text
| "'redo' <-> 'log' | 'page' & !'disk'" | "" | 4 | 'a' | T

SELECT to_tsquery('two words');
! 42601

SELECT 'a <20000> b'::tsquery;
! 22023

SELECT $$b:3,1A,3C 'it''s' 'a b':2 c\\d$$::tsvector, $$'a ':1 ' ':2$$::tsvector @@ $$' '$$, $$'x ''b'$$::tsvector @@ 'b';
: tsvector tsvector | ?column? boolean | ?column? boolean
| 'a b':2 'b':1A,3C 'c\\d' 'it''s' | t | f

SELECT 'a:0'::tsvector;
! 42601

SELECT repeat('x', 3000)::tsvector;
! 54000

SELECT to_tsvector('one ' || repeat('x', 3000) || ' two'), length(to_tsvector(repeat('log ', 20000) || 'end')::text);
: to_tsvector tsvector | length integer
| 'one':1 'two':2 | 929

SELECT length(to_tsvector(string_agg(repeat(md5(i::text), 30), ' '))) FROM generate_series(1, 2000) i;
! 54000

SELECT 'a'::tsquery && 'b', 'a'::tsquery || '', !! 'a'::tsquery, 'a'::tsquery <-> 'b | c', tsquery_phrase('a', 'b', 4), 'a & b'::tsquery @> 'b';
: ?column? tsquery | ?column? tsquery | ?column? tsquery | ?column? tsquery | tsquery_phrase tsquery | ?column? boolean
| 'a' & 'b' | 'a' | !'a' | "'a' <-> ( 'b' | 'c' )" | 'a' <4> 'b' | t

SELECT 'lost pages' @@ to_tsquery('page'), 'lost pages'::text @@ 'pages lost'::text, 'a'::tsquery @@ 'a'::tsvector, 'a'::tsvector @@@ 'a';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | t | t | t

SELECT setweight(v, 'A'), setweight(v, 'c', '{b}'), strip(v), length(v), ts_delete(v, 'a'), ts_delete(v, ARRAY['a', 'c']), ts_filter(v, '{b}'),
  tsvector_to_array(v), v || v FROM (SELECT 'a:1B b:2,4 c'::tsvector) s (v);
: setweight tsvector | setweight tsvector | strip tsvector | length integer | ts_delete tsvector | ts_delete tsvector | ts_filter tsvector | tsvector_to_array text[] | ?column? tsvector
| 'a':1A 'b':2A,4A 'c' | 'a':1B 'b':2C,4C 'c' | 'a' 'b' 'c' | 3 | 'b':2,4 'c' | 'b':2,4 | 'a':1B | {a,b,c} | 'a':1B,5B 'b':2,4,6,8 'c'

SELECT * FROM unnest('a:1B,3 c'::tsvector);
: lexeme text | positions smallint[] | weights text[]
| a | {1,3} | {B,D}
| c | NULL | NULL

SELECT array_to_tsvector('{b,a,b}'), ARRAY['a:1'::tsvector], to_json('a & b'::tsquery);
: array_to_tsvector tsvector | array tsvector[] | to_json json
| 'a' 'b' | {'a':1} | "\"'a' & 'b'\""

SELECT q, v @@ q, ts_rank(v, q), ts_rank('{0.5,0.2,0.4,1}', v, q, 33), ts_rank_cd(v, q), ts_rank_cd(ARRAY[0.5, 0.2, 0.4, 1], v, q, 6)
  FROM (SELECT 'a:1A,7 ab:2 c:3B,9'::tsvector) s (v), unnest('{a,a:*,a&c,a|x,a<2>c,a<->!ab,c:A,!x}'::tsquery[]) q;
: q tsquery | ?column? boolean | ts_rank real | ts_rank real | ts_rank_cd real | ts_rank_cd real
| 'a' | t | 0.6231253 | 0.20922087 | 1.1 | 0.025
| 'a':* | t | 0.683918 | 0.27649724 | 1.2 | 0.16
| 'a' & 'c' | t | 0.78094226 | 0.26671657 | 0.3757143 | 0.028747795
| "'a' | 'x'" | t | 0.31156266 | 0.116832316 | 1.1 | 0.025
| 'a' <2> 'c' | t | 0.78094226 | 0.26671657 | 0.33571428 | 0.008928572
| 'a' <-> !'ab' | t | 0.37620968 | 0.24474004 | 1.1 | 0.025
| 'c':A | f | 0.25836906 | 0.17468628 | 0 | 0
| !'x' | t | 0 | 0 | 0 | 0

SELECT ts_rank('{1,1}', 'a', 'a'::tsquery);
! 2202E

SELECT o, ts_headline('A writer sends <i>redo</i> records to six nodes, and waits until four of those nodes have stored the records', to_tsquery('record & node'), o)
  FROM unnest(ARRAY['', 'MaxWords=5, MinWords=2', 'MaxFragments=2, MaxWords=3, MinWords=1', $$HighlightAll=true, StartSel='<a x="1">', StopSel=]$$]) o;
: o text | ts_headline text
| "" | <b>records</b> to six <b>nodes</b>, and waits until four of those <b>nodes</b> have stored the <b>records</b>
| MaxWords=5, MinWords=2 | <b>records</b> to six <b>nodes</b>
| MaxFragments=2, MaxWords=3, MinWords=1 | redo  <b>records</b> ... <b>nodes</b>, and waits
| HighlightAll=true, StartSel='<a x="1">', StopSel=] | A writer sends <i>redo</i> <a x="1">records] to six <a x="1">nodes], and waits until four of those <a x="1">nodes] have stored the <a x="1">records]

SELECT ts_headline('english', 'a', 'a'::tsquery, 'MinWords=50');
! 22023

SELECT to_tsvector(j), to_tsvector('simple', j::jsonb), json_to_tsvector(j, '"all"'), jsonb_to_tsvector('english', j::jsonb, '["key", "numeric"]'),
  ts_headline(j, 'page'::tsquery), ts_headline(j::jsonb, 'page'::tsquery) FROM (SELECT '{"title": "lost \"pages\"", "n": [12, true, null, "the", "logs"]}'::json) s (j);
: to_tsvector tsvector | to_tsvector tsvector | json_to_tsvector tsvector | jsonb_to_tsvector tsvector | ts_headline json | ts_headline jsonb
| 'log':5 'lost':1 'page':2 | 'logs':3 'lost':5 'pages':6 'the':1 | '12':8 'log':13 'lost':3 'n':6 'page':4 'titl':1 'true':10 | '12':3 'n':1 'titl':5 | {"title":"lost \"<b>pages</b>\"","n":[12,true,null,"the","logs"]} | {"n": [12, true, null, "the", "logs"], "title": "lost \"<b>pages</b>\""}

SELECT ts_rewrite('a & b & c', 'c & a', 'd | e'), ts_rewrite('a & b'::tsquery, $$VALUES ('a'::tsquery, 'x | y'::tsquery)$$);
: ts_rewrite tsquery | ts_rewrite tsquery
| "'b' & ( 'e' | 'd' )" | "'b' & ( 'y' | 'x' )"

SELECT * FROM ts_stat($$VALUES ('a:1,2A b'::tsvector), (NULL), ('a:3')$$);
: word text | ndoc integer | nentry integer
| b | 1 | 1
| a | 2 | 3

SELECT * FROM ts_stat($$SELECT 'a:1,2A b'::tsvector$$, 'a');
: word text | ndoc integer | nentry integer
| a | 1 | 1

SELECT * FROM ts_debug('english', 'the 2 logs');
: alias text | description text | token text | dictionaries regdictionary[] | dictionary regdictionary | lexemes text[]
| asciiword | Word, all ASCII | the | {english_stem} | english_stem | {}
| blank | Space symbols | " " | {} | NULL | NULL
| uint | Unsigned integer | 2 | {simple} | simple | {2}
| blank | Space symbols | " " | {} | NULL | NULL
| asciiword | Word, all ASCII | logs | {english_stem} | english_stem | {log}

SELECT ts_lexize('english_stem', 'Copies'), ts_lexize('english_stem', 'the'), count(*) FROM ts_token_type('default');
: ts_lexize text[] | ts_lexize text[] | count bigint
| {copi} | {} | 23

SELECT d, w, ts_lexize((d || '_stem')::regdictionary, w) FROM (VALUES ('english', 'added erring offings ads hopping'),
('german', 'Lehrerinnen Mängeln ökosystem Muenchen Quelle gerettet Kenntnisse Freundlichkeit heißesten Beleidigung'),
('swedish', 'nervöst röstig kvartalet'), ('romanian', 'considerație'), ('italian', 'divano'), ('french', 'qu''elle l'''),
('turkish', 'erol''la')) AS v (d, words), string_to_table(words, ' ') w;
: d text | w text | ts_lexize text[]
| english | added | {add}
| english | erring | {err}
| english | offings | {off}
| english | ads | {ad}
| english | hopping | {hop}
| german | Lehrerinnen | {lehr}
| german | Mängeln | {mangel}
| german | ökosystem | {okosystem}
| german | Muenchen | {munch}
| german | Quelle | {quell}
| german | gerettet | {gerettet}
| german | Kenntnisse | {kenntnis}
| german | Freundlichkeit | {freundlich}
| german | heißesten | {heiss}
| german | Beleidigung | {beleid}
| swedish | nervöst | {nervös}
| swedish | röstig | {röst}
| swedish | kvartalet | {kvartalet}
| romanian | considerație | {consider}
| italian | divano | {divan}
| french | qu'elle | {elle}
| french | l' | {l'}
| turkish | erol'la | {erol}

SELECT c, to_tsvector(c::regconfig, 'die Katzen') FROM unnest(ARRAY['german', 'simple']) c;
: c text | to_tsvector tsvector
| german | 'katz':2
| simple | 'die':1 'katzen':2

SET default_text_search_config = simple;
= SET

SELECT to_tsvector('the logs'), to_tsquery('logs'), get_current_ts_config(), current_setting('default_text_search_config');
: to_tsvector tsvector | to_tsquery tsquery | get_current_ts_config regconfig | current_setting text
| 'logs':2 'the':1 | 'logs' | simple | pg_catalog.simple

RESET default_text_search_config;
= RESET

SELECT to_tsquery('logs'), count(*), (SELECT count(*) FROM pg_ts_config_map), (SELECT count(*) FROM pg_ts_dict) FROM pg_ts_config;
: to_tsquery tsquery | count bigint | count bigint | count bigint
| 'log' | 30 | 570 | 30

CREATE EXTENSION pg_trgm;
= CREATE EXTENSION

SELECT show_trgm('Log, 2'), similarity('replica', 'replicas'), 'replica' % 'reply', 'replica' <-> 'reply', show_limit();
: show_trgm text[] | similarity real | ?column? boolean | ?column? real | show_limit real
| {"  2","  l"," 2 "," lo",log,"og "} | 0.7 | t | 0.6 | 0.3

SELECT a <% b, b %> a, a <<% b, b %>> a, a <<-> b, b <->> a, a <<<-> b, b <->>> a, a OPERATOR(public.%) b, 1 - (a<->b) < 1, a <% b || 'x' FROM (VALUES ('page', 'lost pages')) s (a, b);
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? real | ?column? real | ?column? real | ?column? real | ?column? boolean | ?column? boolean | ?column? text
| t | t | t | t | 0.19999999 | 0.19999999 | 0.4285714 | 0.4285714 | t | t | truex

SELECT set_limit(0.5);
: set_limit real
| 0.5

SELECT 'replica' % 'reply', show_limit(), current_setting('pg_trgm.similarity_threshold');
: ?column? boolean | show_limit real | current_setting text
| f | 0.5 | 0.5

SET pg_trgm.word_similarity_threshold = 0.9;
= SET

SELECT 'page' <% 'lost pages';
: ?column? boolean
| f

SET pg_trgm.similarity_threshold = 2;
! 22023
-- An excerpt is built around the shortest stretch that satisfies the query.
SELECT q, ts_headline('simple', 'red fox and red hen met a red cat and then a fox near the old red barn', q::tsquery, 'MaxWords=5, MinWords=1')
FROM unnest('{red & cat,red <-> barn,hen & fox,fox & !dog,fox & !hen,(red <-> cat) | barn,(hen & met) | (old & barn)}'::text[]) q;
: q text | ts_headline text
| red & cat | <b>red</b> <b>cat</b>
| red <-> barn | <b>red</b> <b>barn</b>
| hen & fox | <b>fox</b> and red <b>hen</b>
| fox & !dog | <b>fox</b>
| fox & !hen | red
| "(red <-> cat) | barn" | <b>red</b> <b>cat</b>
| "(hen & met) | (old & barn)" | <b>hen</b> <b>met</b>
SELECT ts_headline('simple', 'a x a y b x x x x a z b', 'a & b', 'MaxFragments=3, MaxWords=4, MinWords=1');
: ts_headline text
| <b>a</b> y <b>b</b> ... <b>a</b> z <b>b</b>
SELECT ts_rewrite('c & a & b', 'SELECT NULL::tsquery, NULL::tsquery WHERE false');
: ts_rewrite tsquery
| 'b' & 'c' & 'a'
