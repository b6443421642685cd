CREATE ROLE visitor;
CREATE SCHEMA forum;
SET search_path = forum;
CREATE TYPE topic AS ENUM ('news', 'help');
CREATE FUNCTION viewer_id() RETURNS int STABLE LANGUAGE sql
    AS $$ SELECT nullif(current_setting('jwt.claims.id', true), '')::int $$;
CREATE TABLE person (id serial PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE post (
    id serial PRIMARY KEY,
    author_id int NOT NULL DEFAULT viewer_id() REFERENCES person,
    body text NOT NULL,
    topic topic,
    is_public bool NOT NULL DEFAULT false
);
CREATE FUNCTION post_summary(post post, length int DEFAULT 3) RETURNS text STABLE LANGUAGE sql
    AS $$ SELECT left(post.body, length) $$;
COMMENT ON FUNCTION post_summary IS 'The start of the body.';
CREATE FUNCTION find_posts(word text) RETURNS SETOF post STABLE LANGUAGE sql
    AS $$ SELECT * FROM forum.post WHERE body ILIKE '%' || word || '%' ORDER BY id $$;
CREATE FUNCTION register(name text) RETURNS person STRICT SECURITY DEFINER LANGUAGE plpgsql AS $$
DECLARE
    added forum.person;
BEGIN
    INSERT INTO forum.person (name) VALUES (name) RETURNING * INTO added;
    RETURN added;
END $$;
CREATE FUNCTION publish_all() RETURNS void LANGUAGE sql AS $$ UPDATE forum.post SET is_public = true $$;
GRANT USAGE ON SCHEMA forum TO visitor;
GRANT USAGE ON SEQUENCE post_id_seq TO visitor;
GRANT SELECT ON person TO visitor;
GRANT SELECT, INSERT (author_id, body, topic), UPDATE (body, is_public), DELETE ON post TO visitor;
ALTER TABLE post ENABLE ROW LEVEL SECURITY;
CREATE POLICY published ON post FOR SELECT USING (is_public);
CREATE POLICY own ON post USING (author_id = viewer_id());
