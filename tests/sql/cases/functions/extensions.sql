CREATE EXTENSION "uuid-ossp";
SELECT uuid_ns_dns(), uuid_ns_url(), uuid_ns_oid(), uuid_ns_x500();
SELECT uuid_generate_v3(uuid_ns_dns(), 'example.org'), uuid_generate_v5(name => 'é', namespace => uuid_ns_url());
SELECT substr(uuid_generate_v1()::text, 15, 1), substr(uuid_generate_v1mc()::text, 15, 1), substr(uuid_generate_v4()::text, 15, 1);
SELECT count(DISTINCT uuid_generate_v1()) FROM generate_series(1, 100);

CREATE EXTENSION pgcrypto;
SELECT a, digest('é', a), hmac('data', repeat('k', 200), a) FROM unnest('{md5,SHA1,sha224,sha256,sha384,sha512}'::text[]) a;
SELECT digest('\x00'::bytea, 'md5'), hmac('\x00'::bytea, '', 'sha1'), length(gen_random_bytes(1024));
SELECT digest('a', 'none');
SELECT gen_random_bytes(0);
SELECT crypt(p, '$2a$04$abcdefghijklmnopqrstuv'), crypt(p, '$1$saltsaltsalt'), crypt(p, '$1$a$b') FROM unnest(ARRAY['', 'sécret', repeat('ab', 50)]) p;
SELECT crypt('pw', h) = h, crypt('other', h) = h FROM unnest(ARRAY[crypt('pw', gen_salt('bf', 4)), crypt('pw', gen_salt('md5'))]) h;
SELECT left(gen_salt('bf'), 7), length(gen_salt('bf')), length(gen_salt('md5', 5));
SELECT gen_salt('bf', 3);
SELECT gen_salt('none');
SELECT crypt('a', '$2a$04$short');
SELECT crypt('a', '');

CREATE EXTENSION unaccent;
SELECT unaccent('Crème brûlée, Łódź, Straße, Ærø, ёй, ά, ½ “x” 日本'), unaccent('public.unaccent', U&'e\0301');
SELECT md5(unaccent(string_agg(chr(n), '' ORDER BY n))) FROM generate_series(1, 13400) n;
SELECT unaccent('none', 'a');

CREATE EXTENSION citext;
CREATE TABLE people (email citext UNIQUE);
INSERT INTO people VALUES ('Ann@Example.org'), ('bob@example.org'), ('Cy@x');
INSERT INTO people VALUES ('ANN@example.org');
SELECT email::text, email LIKE 'ann%', email NOT LIKE 'B%'::text, email ~ 'EXAMPLE', email !~ '^c', email::text LIKE 'ann%' FROM people;
SELECT email::text FROM people WHERE email LIKE 'ANN%';
SELECT min(email)::text, max(email)::text FROM people;
SELECT replace(email, 'E', '.'), strpos(email, 'X'), split_part(email, 'E', 2), translate(email, 'Ac', '12') FROM people;
SELECT regexp_match(email, 'a(.)'), regexp_match(email, 'a(.)', 'c'), regexp_replace(email, 'A', '-', 'g'), regexp_split_to_array(email, 'X') FROM people;
SELECT replace('aA', 'a', ''), 'a' LIKE 'A';
