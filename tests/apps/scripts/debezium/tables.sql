CREATE TYPE mood AS ENUM ('calm', 'glad');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE items (
    id serial PRIMARY KEY, name varchar(20) NOT NULL DEFAULT 'none', price numeric(8, 2), weight numeric, mood mood,
    amount positive, ratio float8, sold bool, tags text[], details jsonb, picture bytea, code uuid, born date,
    seen timestamptz, took interval, opens time, net inet, span int4range
);
CREATE TABLE notes (item int, body text);
ALTER TABLE notes REPLICA IDENTITY FULL;
CREATE TABLE steps (name text PRIMARY KEY);
INSERT INTO items VALUES (
    DEFAULT, 'pen', 1.5, 0.125, 'calm', 3, 0.1, true, '{a,"b c"}', '{"k": [1, 2]}', '\x00ff',
    '123e4567-e89b-12d3-a456-426614174000', '2001-02-03', '2020-01-02 03:04:05.678+02', '1 day 2 hours', '09:30',
    '10.0.0.1', '[1,5)'
);
INSERT INTO notes VALUES (1, 'first');
INSERT INTO steps VALUES ('snapshot');
