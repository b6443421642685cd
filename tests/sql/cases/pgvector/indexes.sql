CREATE SCHEMA extensions;
= CREATE SCHEMA

CREATE EXTENSION vector SCHEMA extensions;
= CREATE EXTENSION

CREATE TABLE items (id int PRIMARY KEY, kind int, v extensions.vector(3), h extensions.halfvec(3), s extensions.sparsevec(3), b bit(3), free extensions.vector);
= CREATE TABLE

SELECT attname, format_type(atttypid, atttypmod), atttypmod FROM pg_attribute WHERE attrelid = 'items'::regclass AND attnum > 2 ORDER BY attnum;
: attname name | format_type text | atttypmod integer
| v | extensions.vector(3) | 3
| h | extensions.halfvec(3) | 3
| s | extensions.sparsevec(3) | 3
| b | bit(3) | 3
| free | extensions.vector | -1

CREATE INDEX items_l2 ON items USING hnsw (v extensions.vector_l2_ops) WITH (m = 8, ef_construction = 32);
= CREATE INDEX

SELECT pg_get_indexdef('items_l2'::regclass);
: pg_get_indexdef text
| CREATE INDEX items_l2 ON public.items USING hnsw (v extensions.vector_l2_ops) WITH (m='8', ef_construction='32')

SELECT '[1]'::extensions.vector OPERATOR(extensions.<->) '[3]', '[1]'::extensions.vector OPERATOR(extensions.<=>) '[3]', '[1]'::extensions.vector OPERATOR(extensions.<+>) '[3]';
: ?column? double precision | ?column? double precision | ?column? double precision
| 2 | 0 | 2

SET search_path = public, extensions;
= SET

INSERT INTO items SELECT n, n % 2, v, v, v, n::bit(3), v FROM generate_series(1, 7) n, LATERAL (SELECT ARRAY[n, n * n % 5, 1]::vector) t(v);
= INSERT 0 7

INSERT INTO items (id, v) VALUES (8, ARRAY[0, 0, 0]), (9, NULL);
= INSERT 0 2

INSERT INTO items (id, v) VALUES (10, '[1,2]');
! 22000

SELECT * FROM items ORDER BY id;
: id integer | kind integer | v vector | h halfvec | s sparsevec | b bit | free vector
| 1 | 1 | [1,1,1] | [1,1,1] | {1:1,2:1,3:1}/3 | 001 | [1,1,1]
| 2 | 0 | [2,4,1] | [2,4,1] | {1:2,2:4,3:1}/3 | 010 | [2,4,1]
| 3 | 1 | [3,4,1] | [3,4,1] | {1:3,2:4,3:1}/3 | 011 | [3,4,1]
| 4 | 0 | [4,1,1] | [4,1,1] | {1:4,2:1,3:1}/3 | 100 | [4,1,1]
| 5 | 1 | [5,0,1] | [5,0,1] | {1:5,3:1}/3 | 101 | [5,0,1]
| 6 | 0 | [6,1,1] | [6,1,1] | {1:6,2:1,3:1}/3 | 110 | [6,1,1]
| 7 | 1 | [7,4,1] | [7,4,1] | {1:7,2:4,3:1}/3 | 111 | [7,4,1]
| 8 | NULL | [0,0,0] | NULL | NULL | NULL | NULL
| 9 | NULL | NULL | NULL | NULL | NULL | NULL

SELECT id FROM items WHERE v = '[1,1,1]' OR h IN ('[2,4,1]', '[9,9,9]');
: id integer
| 1
| 2

SELECT id FROM items WHERE v <-> '[1,1,1]' < 3.1;
: id integer
| 1
| 4
| 8

SELECT id, v <=> '[1,2,3]' FROM items ORDER BY 2 LIMIT 20;
: id integer | ?column? double precision
| 1 | 0.07417990022744858
| 2 | 0.2418246034242545
| 3 | 0.26620061429465713
| 7 | 0.40784347453620795
| 4 | 0.43305329048615915
| 6 | 0.523089516761734
| 5 | 0.5806860653112327
| 8 | NaN
| 9 | NULL

CREATE INDEX ON items USING hnsw (v vector_cosine_ops) WHERE kind = 1;
= CREATE INDEX

CREATE INDEX ON items USING hnsw (h halfvec_ip_ops);
= CREATE INDEX

CREATE INDEX ON items USING hnsw (s sparsevec_l1_ops);
= CREATE INDEX

CREATE INDEX ON items USING hnsw (b bit_hamming_ops);
= CREATE INDEX

CREATE INDEX items_cast ON items USING hnsw ((free::halfvec(3)) halfvec_l2_ops);
= CREATE INDEX

CREATE INDEX items_bits ON items USING hnsw ((binary_quantize(v)::bit(3)) bit_jaccard_ops);
= CREATE INDEX

CREATE INDEX items_lists ON items USING ivfflat (v) WITH (lists = 1);
= CREATE INDEX

CREATE UNIQUE INDEX ON items (v);
= CREATE INDEX

SELECT indexdef FROM pg_indexes WHERE tablename = 'items' AND indexname NOT IN ('items_cast', 'items_bits') ORDER BY indexname;
: indexdef text
| CREATE INDEX items_b_idx ON public.items USING hnsw (b bit_hamming_ops)
| CREATE INDEX items_h_idx ON public.items USING hnsw (h halfvec_ip_ops)
| CREATE INDEX items_l2 ON public.items USING hnsw (v vector_l2_ops) WITH (m='8', ef_construction='32')
| CREATE INDEX items_lists ON public.items USING ivfflat (v) WITH (lists='1')
| CREATE UNIQUE INDEX items_pkey ON public.items USING btree (id)
| CREATE INDEX items_s_idx ON public.items USING hnsw (s sparsevec_l1_ops)
| CREATE INDEX items_v_idx ON public.items USING hnsw (v vector_cosine_ops) WHERE (kind = 1)
| CREATE UNIQUE INDEX items_v_idx1 ON public.items USING btree (v)

SELECT id, v <-> '[2,3,1]' AS distance FROM items ORDER BY distance LIMIT 3;
: id integer | distance double precision
| 2 | 1
| 3 | 1.4142135623730951
| 1 | 2.23606797749979

SELECT id FROM items ORDER BY '[2,3,1]' <-> v LIMIT 2 OFFSET 1;
: id integer
| 3
| 1

SELECT id FROM items WHERE kind = 1 ORDER BY v <=> '[2,3,1]' LIMIT 2;
: id integer
| 3
| 1

SELECT id FROM items ORDER BY h <#> '[2,3,1]' LIMIT 2;
: id integer
| 7
| 3

SELECT id FROM items ORDER BY s <+> '{1:2,2:3}/3' LIMIT 2;
: id integer
| 2
| 3

SELECT id FROM items ORDER BY b <~> '101', id LIMIT 3;
: id integer
| 5
| 1
| 4

SELECT id FROM items ORDER BY free::halfvec(3) <-> '[2,3,1]' LIMIT 2;
: id integer
| 2
| 3

SELECT id FROM items WHERE id <> 2 ORDER BY v <-> (SELECT v FROM items WHERE id = 2) LIMIT 2;
: id integer
| 3
| 1

SELECT a.id, n.id FROM items a, LATERAL (SELECT id FROM items WHERE id <> a.id ORDER BY v <-> a.v, id LIMIT 1) n ORDER BY 1;
: id integer | id integer
| 1 | 8
| 2 | 3
| 3 | 2
| 4 | 5
| 5 | 4
| 6 | 5
| 7 | 6
| 8 | 1
| 9 | 1

SELECT id FROM items ORDER BY v <-> '[2,3,1]' LIMIT 2 FOR UPDATE;
: id integer
| 2
| 3

SELECT id FROM items ORDER BY v <-> '[2,3]' LIMIT 2;
! 22000

DELETE FROM items WHERE id IN (SELECT id FROM items ORDER BY v <-> '[2,3,1]' LIMIT 1) RETURNING id;
: id integer
| 2
= DELETE 1

INSERT INTO items (id, v) VALUES (11, '[1,1,1]');
! 23505

INSERT INTO items (id, free) VALUES (11, '[1,1]');
! 22000

INSERT INTO items (id, v) VALUES (7, '[2,3,1]') ON CONFLICT (id) DO UPDATE SET v = excluded.v;
= INSERT 0 1

ALTER INDEX items_l2 SET (m = 12);
= ALTER INDEX

REINDEX INDEX items_l2;
= REINDEX

REINDEX TABLE items;
= REINDEX

SELECT pg_get_indexdef('items_l2'::regclass);
: pg_get_indexdef text
| CREATE INDEX items_l2 ON public.items USING hnsw (v vector_l2_ops) WITH (ef_construction='32', m='12')

ALTER TABLE items ALTER id TYPE bigint, ADD other vector(2) DEFAULT '[1,2]';
= ALTER TABLE

ANALYZE items;
= ANALYZE

SELECT id, other FROM items ORDER BY v <-> '[2,3,1]' LIMIT 2;
: id bigint | other vector
| 7 | [1,2]
| 3 | [1,2]

ALTER TABLE items ALTER h TYPE halfvec(4);
! 22000

ALTER TABLE items ALTER h TYPE text;
! 42804

ALTER TABLE items ALTER h TYPE halfvec(4) USING h || '[1]';
= ALTER TABLE

SELECT id FROM items ORDER BY h <#> '[2,3,1,1]' LIMIT 2;
: id bigint
| 7
| 3

CREATE TABLE copied (LIKE items INCLUDING ALL);
= CREATE TABLE

INSERT INTO copied SELECT * FROM items;
= INSERT 0 8

SELECT id FROM copied ORDER BY v <-> '[2,3,1]' LIMIT 2;
: id bigint
| 7
| 3

TRUNCATE copied;
= TRUNCATE TABLE

SELECT id FROM copied ORDER BY v <-> '[2,3,1]' LIMIT 2;
: id bigint

ALTER TABLE copied DROP v;
= ALTER TABLE

CREATE TABLE parted (id int, v vector(3)) PARTITION BY HASH (id);
= CREATE TABLE

CREATE TABLE part0 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 0);
= CREATE TABLE

CREATE INDEX ON parted USING hnsw (v vector_l2_ops);
= CREATE INDEX

CREATE TABLE part1 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 1);
= CREATE TABLE

INSERT INTO parted SELECT id, v FROM items;
= INSERT 0 8

REINDEX TABLE part1;
= REINDEX

REINDEX TABLE parted;
= REINDEX

SELECT indexdef FROM pg_indexes WHERE tablename LIKE 'part%' ORDER BY indexname;
: indexdef text
| CREATE INDEX part0_v_idx ON public.part0 USING hnsw (v vector_l2_ops)
| CREATE INDEX part1_v_idx ON public.part1 USING hnsw (v vector_l2_ops)
| CREATE INDEX parted_v_idx ON ONLY public.parted USING hnsw (v vector_l2_ops)

SELECT id FROM parted ORDER BY v <-> '[2,3,1]' LIMIT 3;
: id integer
| 7
| 3
| 1

CREATE MATERIALIZED VIEW kept AS SELECT id, v FROM items;
= SELECT 8

CREATE INDEX ON kept USING hnsw (v vector_l2_ops);
= CREATE INDEX

REFRESH MATERIALIZED VIEW kept;
= REFRESH MATERIALIZED VIEW

SELECT id FROM kept ORDER BY v <-> '[2,3,1]' LIMIT 2;
: id bigint
| 7
| 3

CREATE INDEX ON items USING hnsw (v);
! 42704

CREATE INDEX ON items USING hnsw (free vector_l2_ops);
! 22023

CREATE INDEX ON items USING hnsw (h vector_l2_ops);
! 42804

CREATE INDEX ON items USING hnsw (v vector_l2_ops, h halfvec_l2_ops);
! 0A000

CREATE UNIQUE INDEX ON items USING hnsw (v vector_l2_ops);
! 0A000

CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 1);
! 22023

CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 40);
! 22023

CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (lists = 4);
! 22023

CREATE INDEX ON items USING ivfflat (v vector_l1_ops);
! 42704

CREATE INDEX ON items USING ivfflat ((free::vector(2001)));
! 54000

CLUSTER items USING items_l2;
! 0A000

SHOW hnsw.ef_search;
: hnsw.ef_search text
| 40
= SHOW

SET hnsw.ef_search = 1001;
! 22023

SET hnsw.iterative_scan = sideways;
! 22023

SET hnsw.iterative_scan = relaxed_order;
= SET

SET ivfflat.probes = 7;
= SET

SELECT current_setting('ivfflat.probes'), current_setting('hnsw.iterative_scan');
: current_setting text | current_setting text
| 7 | relaxed_order

RESET ivfflat.probes;
= RESET

SHOW ivfflat.probes;
: ivfflat.probes text
| 1
= SHOW

DROP EXTENSION vector CASCADE;
= DROP EXTENSION

SELECT indexname FROM pg_indexes WHERE tablename = 'items';
: indexname name
| items_pkey
