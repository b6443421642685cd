-- Classes and options of hash, BRIN and bloom indexes.
CREATE TABLE t (n int, body text, span int4range, net inet);
= CREATE TABLE
INSERT INTO t SELECT g, repeat('x', 20000) || g, int4range(g, g + 2), '10.0.0.0'::inet + g FROM generate_series(1, 5) g;
= INSERT 0 5
CREATE INDEX ON t USING hash (body);
= CREATE INDEX
CREATE INDEX ON t USING brin (n int4_minmax_ops, body text_bloom_ops);
= CREATE INDEX
CREATE INDEX ON t USING brin (n int4_minmax_multi_ops);
= CREATE INDEX
CREATE INDEX ON t USING brin (span, body, net) WITH (pages_per_range = 2);
= CREATE INDEX
CREATE INDEX ON t USING gist (net);
! 42704
CREATE INDEX ON t USING gist (net inet_ops, span) INCLUDE (n);
= CREATE INDEX
CREATE INDEX ON t USING bloom (n);
! 42704
CREATE EXTENSION bloom;
= CREATE EXTENSION
CREATE INDEX ON t USING bloom (body, n) WITH (length = 80, col2 = 4);
= CREATE INDEX
SELECT indexdef FROM pg_indexes WHERE tablename = 't';
: indexdef text
| CREATE INDEX t_body_idx ON public.t USING hash (body)
| CREATE INDEX t_n_body_idx ON public.t USING brin (n, body text_bloom_ops)
| CREATE INDEX t_n_idx ON public.t USING brin (n int4_minmax_multi_ops)
| CREATE INDEX t_span_body_net_idx ON public.t USING brin (span, body, net) WITH (pages_per_range='2')
| CREATE INDEX t_net_span_n_idx ON public.t USING gist (net inet_ops, span) INCLUDE (n)
| CREATE INDEX t_body_n_idx ON public.t USING bloom (body, n) WITH (length='80', col2='4')
SELECT n FROM t WHERE body = repeat('x', 20000) || 3 AND span @> 4 AND net << '10.0.0.0/8';
: n integer
| 3

-- Drivers look up the array type of an extension by its name in the catalog.
CREATE EXTENSION hstore;
= CREATE EXTENSION
SELECT to_regtype('_hstore')::text, to_regtype('public._hstore')::text, to_regtype('_missing')::text, to_regtype('_')::text;
: to_regtype text | to_regtype text | to_regtype text | to_regtype text
| hstore[] | hstore[] | NULL | NULL
