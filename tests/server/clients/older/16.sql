-- What is new in PostgreSQL 16.
CREATE TABLE documents (
    id int DEFAULT 0x10 PRIMARY KEY, body text STORAGE MAIN CHECK (body IS JSON OBJECT WITH UNIQUE KEYS), size bigint DEFAULT 1_000,
    title text, author text DEFAULT SYSTEM_USER, twice int GENERATED ALWAYS AS (id * 2) STORED
) PARTITION BY LIST (id);
CREATE TABLE documents_all PARTITION OF documents (twice GENERATED ALWAYS AS (id * 3) STORED) DEFAULT;
INSERT INTO documents (body, author) VALUES ('{"a": [1, 2]}', 'ann');
CREATE STATISTICS ON id, size FROM documents_all;
CREATE VIEW built AS
    SELECT JSON_OBJECT('id': id, 'title': title ABSENT ON NULL RETURNING jsonb) AS object, JSON_ARRAY(id, body FORMAT JSON)::text AS list,
        JSON_ARRAY(SELECT 1)::text AS selected, body IS NOT JSON SCALAR AS nested, pg_input_is_valid(body, 'int') AS is_number,
        date_add(timestamptz '2024-03-30 12:00+00', '1 day', 'Europe/Berlin') AS later
    FROM (SELECT * FROM documents);
CREATE VIEW gathered AS
    SELECT any_value(id), JSON_ARRAYAGG(id ORDER BY id RETURNING jsonb) AS ids, JSON_OBJECTAGG(id: size WITH UNIQUE KEYS)::text AS sizes
    FROM documents;
\if :has_icu
ALTER TABLE words ADD title text COLLATE unicode;
\endif
