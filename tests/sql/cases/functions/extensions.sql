CREATE EXTENSION "uuid-ossp";
= CREATE EXTENSION
SELECT uuid_ns_dns(), uuid_ns_url(), uuid_ns_oid(), uuid_ns_x500();
: uuid_ns_dns uuid | uuid_ns_url uuid | uuid_ns_oid uuid | uuid_ns_x500 uuid
| 6ba7b810-9dad-11d1-80b4-00c04fd430c8 | 6ba7b811-9dad-11d1-80b4-00c04fd430c8 | 6ba7b812-9dad-11d1-80b4-00c04fd430c8 | 6ba7b814-9dad-11d1-80b4-00c04fd430c8
SELECT uuid_generate_v3(uuid_ns_dns(), 'example.org'), uuid_generate_v5(name => 'é', namespace => uuid_ns_url());
: uuid_generate_v3 uuid | uuid_generate_v5 uuid
| 04738bdf-b25a-3829-a801-b21a1d25095b | 10e1d6de-dc68-53f0-883a-30ec870dd739
SELECT substr(uuid_generate_v1()::text, 15, 1), substr(uuid_generate_v1mc()::text, 15, 1), substr(uuid_generate_v4()::text, 15, 1);
: substr text | substr text | substr text
| 1 | 1 | 4
SELECT count(DISTINCT uuid_generate_v1()) FROM generate_series(1, 100);
: count bigint
| 100

CREATE EXTENSION pgcrypto;
= CREATE EXTENSION
SELECT a, digest('é', a), hmac('data', repeat('k', 200), a) FROM unnest('{md5,SHA1,sha224,sha256,sha384,sha512}'::text[]) a;
: a text | digest bytea | hmac bytea
| md5 | \x66ddcd97cfdeabb2f6fb8a999b4bc76f | \x724bc5854c8911d8221b1b48ac58ffda
| SHA1 | \xbf15be717ac1b080b4f1c456692825891ff5073d | \x25d441286313849e132956d254784282bd8e8afd
| sha224 | \x33dd9448e5538d16ddc6df32dd7f16240cac6cb5238c1c22cb33ae66 | \x04528f83bbf0252f19d0ecb32bb24e8720b1b4921a9694349f5bdc22
| sha256 | \x4a99557e4033c3539de2eb65472017cad5f9557f7a0625a09f1c3f6e2ba69c4c | \x0163658d479ec73f2b801df07141db1426aaae2c6b5e8e6d9e6789f92f5e2b4f
| sha384 | \x41a2ddb34dca0b400fa9b73a368307acbed758e85ce50527d1655a263a10e20eefa18f8116767a128877a97c11160a26 | \xb43d9b641c5b4566ffa375032128130382b21cd30639b529f1748825aa451da98dc91ad6d023bcb2c81849996cbd05a7
| sha512 | \x9e2ad28633f24451bd4f3c1cb20586a21a44c3aeedbdc01b9cc8fa72917ea7bd689c82b8bf1fef89b911cf8cc46fa2c1ccc10087b2094fd4d3350ecd88526a2c | \x854e242c54ce5f31621a1f809881b3439c0a77fd594dc546b9b3a957cf6f7b5475a1302be9fde1ece18531982eaa2141907c8b2fbd8bec2e5b19b8312ace3f2b
SELECT digest('\x00'::bytea, 'md5'), hmac('\x00'::bytea, '', 'sha1'), length(gen_random_bytes(1024));
: digest bytea | hmac bytea | length integer
| \x93b885adfe0da089cdf634904fd59f71 | \x3bed69f1c6abb4c8a2dcb7207b0e9458196f59ae | 1024
SELECT digest('a', 'none');
! 22023
SELECT gen_random_bytes(0);
! 39000
SELECT crypt(p, '$2a$04$abcdefghijklmnopqrstuv'), crypt(p, '$1$saltsaltsalt'), crypt(p, '$1$a$b') FROM unnest(ARRAY['', 'sécret', repeat('ab', 50)]) p;
: crypt text | crypt text | crypt text
| $2a$04$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq | $1$saltsalt$5Jhcit4zN9UlGiA0txPkO0 | $1$a$8CfZSfErbeskipdhZHtvu.
| $2a$04$abcdefghijklmnopqrstuuxgaAVrATsv2cxAkEB3ENsaS.NPyRuGO | $1$saltsalt$JuLe1nEZL3b8Xr5YCXO7u1 | $1$a$Gorme8EuypZcWLfWd.mXB1
| $2a$04$abcdefghijklmnopqrstuuM7VGf5m9F/mCbwd9338qP/WEb3LjMbu | $1$saltsalt$Gy7uNtQ844TyH.JbNzRKl/ | $1$a$wh3lWWiROiCOCDWOrUIqS/
SELECT crypt('pw', h) = h, crypt('other', h) = h FROM unnest(ARRAY[crypt('pw', gen_salt('bf', 4)), crypt('pw', gen_salt('md5'))]) h;
: ?column? boolean | ?column? boolean
| t | f
| t | f
SELECT left(gen_salt('bf'), 7), length(gen_salt('bf')), length(gen_salt('md5'));
: left text | length integer | length integer
| $2a$06$ | 29 | 11
SELECT gen_salt('md5', 5);
! 22023
SELECT gen_salt('bf', 3);
! 22023
SELECT gen_salt('none');
! 22023
SELECT crypt('a', '$2a$04$short');
! 22023
SELECT crypt('a', '');
! 22023

CREATE EXTENSION unaccent;
= CREATE EXTENSION
SELECT unaccent('Crème brûlée, Łódź, Straße, Ærø, ёй, ά, ½ “x” 日本'), unaccent('public.unaccent', U&'e\0301');
: unaccent text | unaccent text
| Creme brulee, Lodz, Strasse, AEro, ей, α,  1/2 "x" 日本 | e
SELECT md5(unaccent(string_agg(chr(n), '' ORDER BY n))) FROM generate_series(1, 13400) n;
: md5 text
| 514ef89d09b4d056a4bb29cd8aa2ef3a
SELECT unaccent('none', 'a');
! 42704

CREATE EXTENSION citext;
= CREATE EXTENSION
CREATE TABLE people (email citext UNIQUE);
= CREATE TABLE
INSERT INTO people VALUES ('Ann@Example.org'), ('bob@example.org'), ('Cy@x');
= INSERT 0 3
INSERT INTO people VALUES ('ANN@example.org');
! 23505
SELECT email::text, email LIKE 'ann%', email NOT LIKE 'B%'::text, email ~ 'EXAMPLE', email !~ '^c', email::text LIKE 'ann%' FROM people;
: email text | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| Ann@Example.org | t | t | t | t | f
| bob@example.org | f | f | t | t | f
| Cy@x | f | t | f | f | f
SELECT email::text FROM people WHERE email LIKE 'ANN%';
: email text
| Ann@Example.org
SELECT min(email)::text, max(email)::text FROM people;
: min text | max text
| Ann@Example.org | Cy@x
SELECT replace(email, 'E', '.'), strpos(email, 'X'), split_part(email, 'E', 2), translate(email, 'Ac', '12') FROM people;
: replace text | strpos integer | split_part text | translate text
| Ann@.xampl..org | 6 | xampl | 1nn@Ex1mple.org
| bob@.xampl..org | 6 | xampl | bob@ex1mple.org
| Cy@x | 4 | NULL | 2y@x
SELECT regexp_match(email, 'a(.)'), regexp_match(email, 'a(.)', 'c'), regexp_replace(email, 'A', '-', 'g'), regexp_split_to_array(email, 'X') FROM people;
: regexp_match text[] | regexp_match text[] | regexp_replace text | regexp_split_to_array text[]
| {n} | {m} | -nn@Ex-mple.org | {Ann@E,ample.org}
| {m} | {m} | bob@ex-mple.org | {bob@e,ample.org}
| NULL | NULL | Cy@x | {Cy@,""}
SELECT replace('aA', 'a', ''), 'a' LIKE 'A';
: replace text | ?column? boolean
| A | f
SELECT unaccent('public.unaccent'::regdictionary, 'é'), 'unaccent'::regdictionary;
: unaccent text | regdictionary regdictionary
| e | unaccent
