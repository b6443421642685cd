-- The texts of checks and of the conditions of indexes.
CREATE TYPE state AS ENUM ('new', 'busy', 'done');
= CREATE TYPE
CREATE TABLE t (n int, s state, word text, code varchar(5), flag bool);
= CREATE TABLE
ALTER TABLE t ADD CONSTRAINT a CHECK (NOT (s = 'done' AND flag = true)), ADD CONSTRAINT b CHECK (word NOT IN ('x', 'it''s') AND (n > 0 OR flag) AND n IS NOT NULL), ADD CONSTRAINT c CHECK (code IN ('a', 'b') OR ('' <> code AND NOT flag)), ADD CONSTRAINT d CHECK (n IN (1, 2) OR word IN ('a') OR word = 'b'::text);
= ALTER TABLE
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true), pg_get_expr(conbin, conrelid) FROM pg_constraint WHERE conrelid = 't'::regclass ORDER BY conname;
: pg_get_constraintdef text | pg_get_constraintdef text | pg_get_expr text
| CHECK ((NOT ((s = 'done'::state) AND (flag = true)))) | CHECK (NOT (s = 'done'::state AND flag = true)) | (NOT ((s = 'done'::state) AND (flag = true)))
| CHECK (((word <> ALL (ARRAY['x'::text, 'it''s'::text])) AND ((n > 0) OR flag) AND (n IS NOT NULL))) | CHECK ((word <> ALL (ARRAY['x'::text, 'it''s'::text])) AND (n > 0 OR flag) AND n IS NOT NULL) | ((word <> ALL (ARRAY['x'::text, 'it''s'::text])) AND ((n > 0) OR flag) AND (n IS NOT NULL))
| CHECK ((((code)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])) OR ((''::text <> (code)::text) AND (NOT flag)))) | CHECK ((code::text = ANY (ARRAY['a'::character varying, 'b'::character varying]::text[])) OR ''::text <> code::text AND NOT flag) | (((code)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[])) OR ((''::text <> (code)::text) AND (NOT flag)))
| CHECK (((n = ANY (ARRAY[1, 2])) OR (word = 'a'::text) OR (word = 'b'::text))) | CHECK ((n = ANY (ARRAY[1, 2])) OR word = 'a'::text OR word = 'b'::text) | ((n = ANY (ARRAY[1, 2])) OR (word = 'a'::text) OR (word = 'b'::text))
CREATE UNIQUE INDEX t_open ON t (n) WHERE s = ANY(ARRAY['new'::state, 'busy'::state]);
= CREATE INDEX
CREATE INDEX t_done ON t (n) WHERE s IN ('done', 'busy') AND code = 'a';
= CREATE INDEX
SELECT pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 0, true), pg_get_expr(indpred, indrelid, true) FROM pg_index WHERE indrelid = 't'::regclass ORDER BY 1;
: pg_get_indexdef text | pg_get_indexdef text | pg_get_expr text
| CREATE INDEX t_done ON public.t USING btree (n) WHERE ((s = ANY (ARRAY['done'::state, 'busy'::state])) AND ((code)::text = 'a'::text)) | CREATE INDEX t_done ON t USING btree (n) WHERE (s = ANY (ARRAY['done'::state, 'busy'::state])) AND code::text = 'a'::text | (s = ANY (ARRAY['done'::state, 'busy'::state])) AND code::text = 'a'::text
| CREATE UNIQUE INDEX t_open ON public.t USING btree (n) WHERE (s = ANY (ARRAY['new'::state, 'busy'::state])) | CREATE UNIQUE INDEX t_open ON t USING btree (n) WHERE s = ANY (ARRAY['new'::state, 'busy'::state]) | s = ANY (ARRAY['new'::state, 'busy'::state])
-- An index that is restored from such a text still matches the original condition.
INSERT INTO t VALUES (1, 'new'), (1, 'busy') ON CONFLICT (n) WHERE s IN ('new', 'busy') DO NOTHING;
= INSERT 0 1
CREATE TABLE u (n int, code varchar(5));
= CREATE TABLE
CREATE UNIQUE INDEX ON u (n) WHERE ((code)::text = ANY ((ARRAY['a'::character varying, 'b'::character varying])::text[]));
= CREATE INDEX
INSERT INTO u VALUES (1, 'a'), (1, 'b') ON CONFLICT (n) WHERE code IN ('a', 'b') DO NOTHING;
= INSERT 0 1
CREATE UNIQUE INDEX ON u (code) WHERE (n <> ALL (ARRAY[1, 2]));
= CREATE INDEX
INSERT INTO u VALUES (3, 'c'), (4, 'c') ON CONFLICT (code) WHERE n NOT IN (1, 2) DO NOTHING;
= INSERT 0 1
