SELECT to_tsvector('Six copies of each page are written; the read-only replicas mail ops@example.org about v1.2.3 and -4.5e3');

SELECT to_tsvector('simple', '<p class="x">See https://example.org:80/a?b=1 or /var/log/db.log &amp; ../up</p><script>no</script>');

SELECT to_tsvector('french', 'les égoïstes écrivaient rapidement'), to_tsvector('german', 'die Häuser wurden verwendet');

SELECT to_tsvector('russian', 'шофёры и pages'), to_tsvector('lithuanian', 'seserys'), to_tsvector('pg_catalog.spanish', 'las réplicas');

SELECT to_tsvector('klingon', 'x');

SELECT to_tsquery('copies:*AB & !(the <-> logs | pages <-> of <-> disks)'), plainto_tsquery('the lost copies'), phraseto_tsquery('copies of the log');

SELECT websearch_to_tsquery('"redo logs" or pages -disks'), to_tsquery('the'), numnode('a & !b'), querytree('a & !b'), querytree('!b');

SELECT to_tsquery('two words');

SELECT 'a <20000> b'::tsquery;

SELECT $$b:3,1A,3C 'it''s' 'a b':2 c\\d$$::tsvector, $$'a ':1 ' ':2$$::tsvector @@ $$' '$$, $$'x ''b'$$::tsvector @@ 'b';

SELECT 'a:0'::tsvector;

SELECT repeat('x', 3000)::tsvector;

SELECT to_tsvector('one ' || repeat('x', 3000) || ' two'), length(to_tsvector(repeat('log ', 20000) || 'end')::text);

SELECT length(to_tsvector(string_agg(repeat(md5(i::text), 30), ' '))) FROM generate_series(1, 2000) i;

SELECT 'a'::tsquery && 'b', 'a'::tsquery || '', !! 'a'::tsquery, 'a'::tsquery <-> 'b | c', tsquery_phrase('a', 'b', 4), 'a & b'::tsquery @> 'b';

SELECT 'lost pages' @@ to_tsquery('page'), 'lost pages'::text @@ 'pages lost'::text, 'a'::tsquery @@ 'a'::tsvector, 'a'::tsvector @@@ 'a';

SELECT setweight(v, 'A'), setweight(v, 'c', '{b}'), strip(v), length(v), ts_delete(v, 'a'), ts_delete(v, ARRAY['a', 'c']), ts_filter(v, '{b}'),
  tsvector_to_array(v), v || v FROM (SELECT 'a:1B b:2,4 c'::tsvector) s (v);

SELECT * FROM unnest('a:1B,3 c'::tsvector);

SELECT array_to_tsvector('{b,a,b}'), ARRAY['a:1'::tsvector], to_json('a & b'::tsquery);

SELECT q, v @@ q, ts_rank(v, q), ts_rank('{0.5,0.2,0.4,1}', v, q, 33), ts_rank_cd(v, q), ts_rank_cd(ARRAY[0.5, 0.2, 0.4, 1], v, q, 6)
  FROM (SELECT 'a:1A,7 ab:2 c:3B,9'::tsvector) s (v), unnest('{a,a:*,a&c,a|x,a<2>c,a<->!ab,c:A,!x}'::tsquery[]) q;

SELECT ts_rank('{1,1}', 'a', 'a'::tsquery);

SELECT o, ts_headline('A writer sends <i>redo</i> records to six nodes, and waits until four of those nodes have stored the records', to_tsquery('record & node'), o)
  FROM unnest(ARRAY['', 'MaxWords=5, MinWords=2', 'MaxFragments=2, MaxWords=3, MinWords=1', $$HighlightAll=true, StartSel='<a x="1">', StopSel=]$$]) o;

SELECT ts_headline('english', 'a', 'a'::tsquery, 'MinWords=50');

SELECT to_tsvector(j), to_tsvector('simple', j::jsonb), json_to_tsvector(j, '"all"'), jsonb_to_tsvector('english', j::jsonb, '["key", "numeric"]'),
  ts_headline(j, 'page'::tsquery), ts_headline(j::jsonb, 'page'::tsquery) FROM (SELECT '{"title": "lost \"pages\"", "n": [12, true, null, "the", "logs"]}'::json) s (j);

SELECT ts_rewrite('a & b & c', 'c & a', 'd | e'), ts_rewrite('a & b'::tsquery, $$VALUES ('a'::tsquery, 'x | y'::tsquery)$$);

SELECT * FROM ts_stat($$VALUES ('a:1,2A b'::tsvector), (NULL), ('a:3')$$);

SELECT * FROM ts_stat($$SELECT 'a:1,2A b'::tsvector$$, 'a');

SELECT * FROM ts_debug('english', 'the 2 logs');

SELECT ts_lexize('english_stem', 'Copies'), ts_lexize('english_stem', 'the'), count(*) FROM ts_token_type('default');

SELECT c, to_tsvector(c::regconfig, 'die Katzen') FROM unnest(ARRAY['german', 'simple']) c;

SET default_text_search_config = simple;

SELECT to_tsvector('the logs'), to_tsquery('logs'), get_current_ts_config(), current_setting('default_text_search_config');

RESET default_text_search_config;

SELECT to_tsquery('logs'), count(*), (SELECT count(*) FROM pg_ts_config_map), (SELECT count(*) FROM pg_ts_dict) FROM pg_ts_config;

CREATE EXTENSION pg_trgm;

SELECT show_trgm('Log, 2'), similarity('replica', 'replicas'), 'replica' % 'reply', 'replica' <-> 'reply', show_limit();

SELECT a <% b, b %> a, a <<% b, b %>> a, a <<-> b, b <->> a, a <<<-> b, b <->>> a, a OPERATOR(public.%) b, 1 - (a<->b) < 1, a <% b || 'x' FROM (VALUES ('page', 'lost pages')) s (a, b);

SELECT set_limit(0.5);

SELECT 'replica' % 'reply', show_limit(), current_setting('pg_trgm.similarity_threshold');

SET pg_trgm.word_similarity_threshold = 0.9;

SELECT 'page' <% 'lost pages';

SET pg_trgm.similarity_threshold = 2;

