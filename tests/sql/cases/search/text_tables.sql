CREATE TABLE notes (id int PRIMARY KEY, title varchar(40), body text, language regconfig DEFAULT 'english', by_trigger tsvector, by_column tsvector,
  generated tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', title), 'A') || to_tsvector(language, coalesce(body, ''))) STORED);
= CREATE TABLE

CREATE TRIGGER a BEFORE INSERT OR UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(by_trigger, 'pg_catalog.english', title, body);
= CREATE TRIGGER

CREATE TRIGGER b BEFORE INSERT OR UPDATE ON notes FOR EACH ROW EXECUTE PROCEDURE tsvector_update_trigger_column(by_column, language, body);
= CREATE TRIGGER

CREATE INDEX ON notes USING gin (generated);
= CREATE INDEX

CREATE INDEX ON notes USING gist (by_trigger);
= CREATE INDEX

CREATE INDEX ON notes (by_column);
= CREATE INDEX

CREATE INDEX ON notes USING gin (to_tsvector(language, body));
= CREATE INDEX

CREATE INDEX ON notes USING gin (to_tsvector(body));
! 42P17

INSERT INTO notes (id, title, body) VALUES (1, 'Lost pages', 'The cafés are closed'), (2, 'Logs', NULL);
= INSERT 0 2

INSERT INTO notes VALUES (3, 'Cats', 'die Katzen', 'german');
= INSERT 0 1

UPDATE notes SET body = 'more pages' WHERE id = 2;
= UPDATE 1

UPDATE notes SET by_trigger = 'own' WHERE id = 3;
= UPDATE 1

SELECT id, language, by_trigger, by_column, generated FROM notes;
: id integer | language regconfig | by_trigger tsvector | by_column tsvector | generated tsvector
| 1 | english | 'café':4 'close':6 'lost':1 'page':2 | 'café':2 'close':4 | 'café':4 'close':6 'lost':1A 'page':2A
| 2 | english | 'log':1 'page':3 | 'page':2 | 'log':1A 'page':3
| 3 | german | 'own' | 'katz':2 | 'cat':1A 'katz':3

SELECT id, ts_rank(generated, q) FROM notes, to_tsquery('page') q WHERE generated @@ q ORDER BY 2;
: id integer | ts_rank real
| 2 | 0.06079271
| 1 | 0.6079271

SELECT id FROM notes WHERE to_tsvector(language, body) @@ 'katz' OR by_trigger @@ 'lost <-> page';
: id integer
| 1
| 3

SELECT word, ndoc FROM ts_stat('SELECT generated FROM notes') WHERE ndoc > 1;
: word text | ndoc integer
| page | 2

SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'a';
: pg_get_triggerdef text
| CREATE TRIGGER a BEFORE INSERT OR UPDATE ON public.notes FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger('by_trigger', 'pg_catalog.english', 'title', 'body')

CREATE EXTENSION unaccent;
= CREATE EXTENSION

CREATE TEXT SEARCH CONFIGURATION plain (COPY = pg_catalog.english);
= CREATE TEXT SEARCH CONFIGURATION

CREATE TEXT SEARCH CONFIGURATION plain (COPY = english);
! 23505

CREATE TEXT SEARCH DICTIONARY every_word (TEMPLATE = snowball, Language = english);
= CREATE TEXT SEARCH DICTIONARY

CREATE TEXT SEARCH DICTIONARY bad (TEMPLATE = snowball, Language = klingon);
! 42704

ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word, hword, hword_part WITH unaccent, english_stem;
= ALTER TEXT SEARCH CONFIGURATION

ALTER TEXT SEARCH CONFIGURATION plain DROP MAPPING IF EXISTS FOR uint, tag;
= ALTER TEXT SEARCH CONFIGURATION

ALTER TEXT SEARCH CONFIGURATION plain ADD MAPPING FOR nothing WITH simple;
! 22023

COMMENT ON TEXT SEARCH CONFIGURATION plain IS 'without accents';
= COMMENT

SELECT to_tsvector('plain', 'the 2 cafés'), ts_headline('public.plain', 'the cafés', to_tsquery('plain', 'cafe')), ts_lexize('unaccent', 'é');
: to_tsvector tsvector | ts_headline text | ts_lexize text[]
| 'cafe':2 | the <b>cafés</b> | {e}

SELECT cfgname, oid::regconfig, obj_description(oid, 'pg_ts_config'), pg_ts_config_is_visible(oid) FROM pg_ts_config WHERE cfgnamespace <> 11;
: cfgname name | oid regconfig | obj_description text | pg_ts_config_is_visible boolean
| plain | plain | without accents | t

SELECT mapseqno, mapdict::regdictionary FROM pg_ts_config_map WHERE mapcfg = 'plain'::regconfig AND maptokentype = 2;
: mapseqno integer | mapdict regdictionary
| 1 | unaccent
| 2 | english_stem

CREATE FUNCTION words(t text) RETURNS tsvector IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN to_tsvector('plain', t); END $$;
= CREATE FUNCTION

CREATE TABLE places (name text, v tsvector GENERATED ALWAYS AS (to_tsvector('plain', name)) STORED, w tsvector GENERATED ALWAYS AS (words(name)) STORED);
= CREATE TABLE

CREATE INDEX by_name ON places USING gin (to_tsvector('plain'::regconfig, name));
= CREATE INDEX

INSERT INTO places VALUES ('cafés');
= INSERT 0 1

ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING REPLACE english_stem WITH every_word;
= ALTER TEXT SEARCH CONFIGURATION

INSERT INTO places VALUES ('the café');
= INSERT 0 1

SELECT * FROM places WHERE to_tsvector('plain', name) @@ 'cafe';
: name text | v tsvector | w tsvector
| cafés | 'cafe':1 | 'cafe':1
| the café | 'cafe':2 'the':1 | 'cafe':2 'the':1

DELETE FROM places;
= DELETE 2

ALTER TEXT SEARCH DICTIONARY every_word (StopWords = english);
= ALTER TEXT SEARCH DICTIONARY

INSERT INTO places VALUES ('the café') RETURNING v, w;
: v tsvector | w tsvector
| 'cafe':2 | 'cafe':2
= INSERT 0 1

SELECT dictinitoption FROM pg_ts_dict WHERE dictname = 'every_word';
: dictinitoption text
| language = 'english', stopwords = 'english'

SET default_text_search_config = 'public.plain';
= SET

SELECT to_tsvector(name), name @@ 'cafe', to_tsvector(get_current_ts_config(), name) FROM places;
: to_tsvector tsvector | ?column? boolean | to_tsvector tsvector
| 'cafe':2 | t | 'cafe':2

SELECT * FROM to_tsquery('plain', 'cafés') a, to_tsquery('cafés') b;
: a tsquery | b tsquery
| 'cafe' | 'cafe'

RESET default_text_search_config;
= RESET

ALTER TEXT SEARCH CONFIGURATION plain RENAME TO bare;
= ALTER TEXT SEARCH CONFIGURATION

CREATE VIEW found AS SELECT to_tsvector('bare', name) FROM places;
= CREATE VIEW

SET search_path = '';
= SET

SELECT *, pg_get_indexdef('public.by_name'::regclass), pg_get_viewdef('public.found') LIKE '%public.bare%' FROM public.found;
: to_tsvector tsvector | pg_get_indexdef text | ?column? boolean
| 'cafe':2 | CREATE INDEX by_name ON public.places USING gin (to_tsvector('public.bare'::regconfig, name)) | t

RESET search_path;
= RESET

DROP TEXT SEARCH DICTIONARY every_word;
! 2BP01

DROP EXTENSION unaccent;
! 2BP01

DROP TEXT SEARCH CONFIGURATION bare;
! 2BP01

DROP TEXT SEARCH CONFIGURATION bare CASCADE;
= DROP TEXT SEARCH CONFIGURATION

SELECT *, to_regclass('by_name'), to_regclass('found') FROM places;
: name text | w tsvector | to_regclass regclass | to_regclass regclass
| the café | 'cafe':2 | NULL | NULL

DROP TEXT SEARCH CONFIGURATION IF EXISTS bare;
= DROP TEXT SEARCH CONFIGURATION

DROP TEXT SEARCH DICTIONARY every_word;
= DROP TEXT SEARCH DICTIONARY

CREATE EXTENSION pg_trgm;
= CREATE EXTENSION

CREATE EXTENSION citext;
= CREATE EXTENSION

CREATE FUNCTION bare(text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT public.unaccent('public.unaccent'::regdictionary, $1) $$;
= CREATE FUNCTION

CREATE FUNCTION chosen(text) RETURNS regconfig IMMUTABLE LANGUAGE sql AS $$ SELECT $1::regconfig $$;
= CREATE FUNCTION

CREATE FUNCTION stems(l text, t text) RETURNS tsvector IMMUTABLE LANGUAGE plpgsql AS $$ DECLARE c regconfig := l; BEGIN RETURN to_tsvector(c, t) || to_tsvector(l::regconfig, t); END $$;
= CREATE FUNCTION

CREATE TABLE people (name citext, language text, v tsvector GENERATED ALWAYS AS (stems(language, bare(name))) STORED);
= CREATE TABLE

CREATE INDEX ON people USING gin (name gin_trgm_ops, bare(name) gin_trgm_ops, to_tsvector(chosen(language), name));
= CREATE INDEX

INSERT INTO people VALUES ('Renée Flowers', 'english');
= INSERT 0 1

SELECT v FROM people WHERE name LIKE '%flow%' AND name % 'flowers' AND bare(name) LIKE '%enee%' AND to_tsvector(chosen(language), name) @@ 'flower';
: v tsvector
| 'flower':2,4 'rene':1,3

CREATE FUNCTION loosely(text) RETURNS bool LANGUAGE plpgsql SET pg_trgm.similarity_threshold = 0.01 AS $$ BEGIN RETURN $1 % 'flowers'; END $$;
= CREATE FUNCTION

CREATE FUNCTION strictly(text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN PERFORM set_limit(0.99); RETURN $1 % 'flowers'; END $$;
= CREATE FUNCTION

SELECT loosely('fly'), 'fly' % 'flowers';
: loosely boolean | ?column? boolean
| t | f

SELECT strictly('flower');
: strictly boolean
| f
