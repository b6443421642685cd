-- What is new in PostgreSQL 17.
CREATE DOMAIN filled AS text CONSTRAINT is_filled NOT NULL;
CREATE TABLE bookings (
    room int, during int4range, guest filled COLLATE pg_c_utf8, stay interval DEFAULT 'infinity',
    EXCLUDE USING gist (room WITH =, during WITH &&)
) PARTITION BY LIST (room);
CREATE TABLE bookings_all PARTITION OF bookings DEFAULT;
ALTER TABLE bookings SET ACCESS METHOD heap;
INSERT INTO bookings VALUES (1, '[1,3)', 'Ann');
GRANT MAINTAIN ON sales."Order" TO admin, clerk;
CREATE VIEW queried AS
    SELECT JSON_VALUE(body::jsonb, '$.a[$n]' PASSING 1 AS n RETURNING int DEFAULT 0 ON EMPTY ERROR ON ERROR) AS value,
        JSON_QUERY(body::jsonb, '$.a[*]' WITH CONDITIONAL WRAPPER) AS query, JSON_EXISTS(body::jsonb, '$.b' FALSE ON ERROR) AS found,
        JSON_SERIALIZE(JSON(body) RETURNING bytea) AS bytes, JSON_SCALAR(id)::text AS scalar, to_bin(id),
        jsonb_path_query_first(body::jsonb, '$.a[0].string()') AS first, timestamp '2024-01-01' AT LOCAL AS instant, items.*
    FROM documents, JSON_TABLE(body::jsonb, '$' AS root COLUMNS (
        place FOR ORDINALITY, has_a bool EXISTS PATH '$.a', whole jsonb PATH '$.a' WITH WRAPPER,
        NESTED PATH '$.a[*]' COLUMNS (item int PATH '$' DEFAULT -1 ON ERROR)
    )) AS items;
CREATE INDEX ON documents (JSON_VALUE(body::jsonb, '$.a[0]' RETURNING int));
CREATE FUNCTION synchronize() RETURNS SETOF text BEGIN ATOMIC
    MERGE INTO cheap c USING documents d ON c.id = d.id WHEN NOT MATCHED BY SOURCE AND c.id > 5 THEN DELETE
        WHEN NOT MATCHED BY TARGET THEN INSERT (id) VALUES (d.id) RETURNING merge_action();
END;
