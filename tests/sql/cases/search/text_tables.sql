CREATE TABLE notes (id int PRIMARY KEY, title varchar(40), body text, language regconfig DEFAULT 'english', by_trigger tsvector, by_column tsvector,
  generated tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', title), 'A') || to_tsvector(language, coalesce(body, ''))) STORED);

CREATE TRIGGER a BEFORE INSERT OR UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(by_trigger, 'pg_catalog.english', title, body);

CREATE TRIGGER b BEFORE INSERT OR UPDATE ON notes FOR EACH ROW EXECUTE PROCEDURE tsvector_update_trigger_column(by_column, language, body);

CREATE INDEX ON notes USING gin (generated);

CREATE INDEX ON notes USING gist (by_trigger);

CREATE INDEX ON notes (by_column);

CREATE INDEX ON notes USING gin (to_tsvector(language, body));

CREATE INDEX ON notes USING gin (to_tsvector(body));

INSERT INTO notes (id, title, body) VALUES (1, 'Lost pages', 'The cafés are closed'), (2, 'Logs', NULL);

INSERT INTO notes VALUES (3, 'Cats', 'die Katzen', 'german');

UPDATE notes SET body = 'more pages' WHERE id = 2;

UPDATE notes SET by_trigger = 'own' WHERE id = 3;

SELECT id, language, by_trigger, by_column, generated FROM notes;

SELECT id, ts_rank(generated, q) FROM notes, to_tsquery('page') q WHERE generated @@ q ORDER BY 2;

SELECT id FROM notes WHERE to_tsvector(language, body) @@ 'katz' OR by_trigger @@ 'lost <-> page';

SELECT word, ndoc FROM ts_stat('SELECT generated FROM notes') WHERE ndoc > 1;

SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'a';

CREATE EXTENSION unaccent;

CREATE TEXT SEARCH CONFIGURATION plain (COPY = pg_catalog.english);

CREATE TEXT SEARCH CONFIGURATION plain (COPY = english);

CREATE TEXT SEARCH DICTIONARY every_word (TEMPLATE = snowball, Language = english);

CREATE TEXT SEARCH DICTIONARY bad (TEMPLATE = snowball, Language = klingon);

ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word, hword, hword_part WITH unaccent, english_stem;

ALTER TEXT SEARCH CONFIGURATION plain DROP MAPPING IF EXISTS FOR uint, tag;

ALTER TEXT SEARCH CONFIGURATION plain ADD MAPPING FOR nothing WITH simple;

COMMENT ON TEXT SEARCH CONFIGURATION plain IS 'without accents';

SELECT to_tsvector('plain', 'the 2 cafés'), ts_headline('public.plain', 'the cafés', to_tsquery('plain', 'cafe')), ts_lexize('unaccent', 'é');

SELECT cfgname, oid::regconfig, obj_description(oid, 'pg_ts_config'), pg_ts_config_is_visible(oid) FROM pg_ts_config WHERE cfgnamespace <> 11;

SELECT mapseqno, mapdict::regdictionary FROM pg_ts_config_map WHERE mapcfg = 'plain'::regconfig AND maptokentype = 2;

CREATE FUNCTION words(t text) RETURNS tsvector IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN to_tsvector('plain', t); END $$;

CREATE TABLE places (name text, v tsvector GENERATED ALWAYS AS (to_tsvector('plain', name)) STORED, w tsvector GENERATED ALWAYS AS (words(name)) STORED);

CREATE INDEX by_name ON places USING gin (to_tsvector('plain'::regconfig, name));

INSERT INTO places VALUES ('cafés');

ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING REPLACE english_stem WITH every_word;

INSERT INTO places VALUES ('the café');

SELECT * FROM places WHERE to_tsvector('plain', name) @@ 'cafe';

DELETE FROM places;

ALTER TEXT SEARCH DICTIONARY every_word (StopWords = english);

INSERT INTO places VALUES ('the café') RETURNING v, w;

SELECT dictinitoption FROM pg_ts_dict WHERE dictname = 'every_word';

SET default_text_search_config = 'public.plain';

SELECT to_tsvector(name), name @@ 'cafe', to_tsvector(get_current_ts_config(), name) FROM places;

RESET default_text_search_config;

ALTER TEXT SEARCH CONFIGURATION plain RENAME TO bare;

CREATE VIEW found AS SELECT to_tsvector('bare', name) FROM places;

SET search_path = '';

SELECT *, pg_get_indexdef('public.by_name'::regclass), pg_get_viewdef('public.found') LIKE '%public.bare%' FROM public.found;

RESET search_path;

DROP TEXT SEARCH DICTIONARY every_word;

DROP EXTENSION unaccent;

DROP TEXT SEARCH CONFIGURATION bare;

DROP TEXT SEARCH CONFIGURATION bare CASCADE;

SELECT *, to_regclass('by_name'), to_regclass('found') FROM places;

DROP TEXT SEARCH CONFIGURATION IF EXISTS bare;

DROP TEXT SEARCH DICTIONARY every_word;

