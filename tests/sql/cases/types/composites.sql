-- Composite values.
CREATE DOMAIN zip AS char(3) CHECK (VALUE <> '000');
= CREATE DOMAIN
CREATE TYPE address AS (street text, number smallint, zip zip);
= CREATE TYPE
CREATE TYPE person AS (name text, home address, tags text[]);
= CREATE TYPE
SELECT ROW('Elm St', 1.6, '12')::address, '("a ""b"", \c", 7,)'::address, '(,,)'::address, ('x', ('y', 1, NULL), '{a,b}')::person;
: row address | address address | address address | row person
| ("Elm St",2,"12 ") | ("a ""b"", c",7,) | (,,) | (x,"(y,1,)","{a,b}")
SELECT '(a,1)'::address;
! 22P02
SELECT '(a,1,2,3)'::address;
! 22P02
SELECT '(a,1,1234)'::address;
! 22001
SELECT '(a,1,000)'::address;
! 23514
SELECT ROW('a', 1)::address;
! 42846
SELECT ROW('a', now(), 1)::address;
! 42846
SELECT ROW('a', NULL, NULL)::address = ROW('a', NULL, NULL)::address, '(,,)'::address IS NULL, '(a,,)'::address IS NOT NULL;
: ?column? boolean | ?column? boolean | ?column? boolean
| t | t | f
CREATE TYPE twice AS (a int, a int);
! 42701
CREATE TABLE address (a int);
! 42P07
ALTER TYPE address ADD ATTRIBUTE owner person;
! 42P16

-- In columns.
CREATE TABLE staff (id int PRIMARY KEY, who person, past address[], office address DEFAULT ROW('Main', 1, '100'));
= CREATE TABLE
INSERT INTO staff VALUES (1, ROW('Ann', ROW('Elm', 10, '200'), '{x}'), ARRAY[ROW('Oak', 2, '300'), ROW('Ash', 3, NULL)]::address[]), (2, NULL, NULL);
= INSERT 0 2
@ ["(Bob,\"(Elm,9,200)\",)"]
INSERT INTO staff VALUES (3, $1, '{"(Fir,4,400)"}', NULL);
= INSERT 0 1
INSERT INTO staff (id, past) VALUES (4, '{"(Fir,4,000)"}');
! 23514
INSERT INTO staff (id, office.street, office.number) VALUES (5, 'Side', 5) RETURNING office;
: office address
| (Side,5,)
= INSERT 0 1
SELECT id, (who).name, (who).home.number, past[1].street, (staff.office).*, to_jsonb(who) FROM staff;
: id integer | name text | number smallint | street text | street text | number smallint | zip character | to_jsonb jsonb
| 1 | Ann | 10 | Oak | Main | 1 | 100 | {"home": {"zip": "200", "number": 10, "street": "Elm"}, "name": "Ann", "tags": ["x"]}
| 2 | NULL | NULL | NULL | Main | 1 | 100 | NULL
| 3 | Bob | 9 | Fir | NULL | NULL | NULL | {"home": {"zip": "200", "number": 9, "street": "Elm"}, "name": "Bob", "tags": null}
| 5 | NULL | NULL | NULL | Side | 5 | NULL | NULL
SELECT ((who).home).* FROM staff ORDER BY (who).home, id;
: street text | number smallint | zip character
| Elm | 9 | 200
| Elm | 10 | 200
| NULL | NULL | NULL
| NULL | NULL | NULL
SELECT office, count(*), array_agg(office) FROM staff GROUP BY office;
: office address | count bigint | array_agg address[]
| NULL | 1 | {NULL}
| (Main,1,100) | 2 | {"(Main,1,100)","(Main,1,100)"}
| (Side,5,) | 1 | {"(Side,5,)"}
SELECT id, a.* FROM staff, unnest(past) WITH ORDINALITY a;
: id integer | street text | number smallint | zip character | ordinality bigint
| 1 | Oak | 2 | 300 | 1
| 1 | Ash | 3 | NULL | 2
| 3 | Fir | 4 | 400 | 1
SELECT (unnest(past)).street FROM staff;
: street text
| Oak
| Ash
| Fir
SELECT (who).age FROM staff;
! 42703
SELECT (id).x FROM staff;
! 42809
UPDATE staff SET who.name = 'Cy', who.home.number = id * 2, office.zip = '9' WHERE id IN (1, 2) RETURNING who, office;
: who person | office address
| (Cy,"(Elm,2,200)",{x}) | (Main,1,"9  ")
| (Cy,"(,4,)",) | (Main,1,"9  ")
= UPDATE 2
UPDATE staff SET office.zip = '000';
! 23514
UPDATE staff SET office.number = true;
! 42804
UPDATE staff SET office.floor = 1;
! 42703
CREATE TABLE places (at address PRIMARY KEY CHECK ((at).number > 0));
= CREATE TABLE
INSERT INTO places VALUES ('(a,10,1)'), ('(a,9,1)');
= INSERT 0 2
INSERT INTO places VALUES ('(a,09,1)');
! 23505
INSERT INTO places VALUES ('(a,0,1)');
! 23514
SELECT * FROM places WHERE at > '(a,9,1)'::address;
: at address
| (a,10,"1  ")
DROP TABLE places;
= DROP TABLE

-- The row type of a table, and rows from JSON.
SELECT (ROW(9, NULL, NULL, NULL)::staff).id, (s::staff).office, (NULL::staff).who FROM staff s WHERE id = 1;
: id integer | office address | who person
| 9 | (Main,1,"9  ") | NULL
SELECT * FROM json_populate_record(NULL::staff, '{"id": "7", "who": {"home": {"number": 3}, "tags": ["a", 1]}, "past": [{"zip": 5}, "(b,2,)", null], "x": 1}');
: id integer | who person | past address[] | office address
| 7 | (,"(,3,)","{a,1}") | {"(,,\"5  \")","(b,2,)",NULL} | NULL
SELECT * FROM jsonb_populate_recordset(ROW('Elm', 1, '2')::address, '[{"number": 5}, {"street": null}]') WITH ORDINALITY;
: street text | number smallint | zip character | ordinality bigint
| Elm | 5 | "2  " | 1
| NULL | 1 | "2  " | 2
SELECT jsonb_populate_record(who, '{"home": {"number": 77}}'), (jsonb_populate_record(s, '{"id": 8}')).id, json_populate_record(office, NULL) FROM staff s WHERE id = 1;
: jsonb_populate_record person | id integer | json_populate_record address
| (Cy,"(Elm,77,200)",{x}) | 8 | (Main,1,"9  ")
SELECT json_populate_recordset(NULL::address, '[{"number": 1}, {}]');
: json_populate_recordset address
| (,1,)
| (,,)
SELECT * FROM json_to_record('{"a": {"number": 1}, "z": 1}') AS r (a address, z zip);
: a address | z character
| (,1,) | "1  "
SELECT * FROM json_populate_record(NULL::record, '{"a": 1}') AS r (a int);
: a integer
| 1
SELECT json_populate_record(NULL::address, '{"zip": "000"}');
! 23514
SELECT json_populate_record(NULL::address, '[]');
! 22023
SELECT json_populate_record(NULL::person, '{"tags": 1}');
! 22P02
SELECT json_populate_record(1, '{}');
! 42804

-- Changes and the catalog.
COMMENT ON COLUMN address.zip IS 'postal';
= COMMENT
SELECT relkind, typtype, attname, format_type(atttypid, atttypmod), col_description(c.oid, attnum) FROM pg_type t JOIN pg_class c ON c.oid = typrelid AND reltype = t.oid JOIN pg_attribute ON attrelid = c.oid WHERE typname = 'address';
: relkind "char" | typtype "char" | attname name | format_type text | col_description text
| c | c | street | text | NULL
| c | c | number | smallint | NULL
| c | c | zip | zip | postal
SELECT udt_name, attribute_name, data_type, attribute_udt_name FROM information_schema.attributes;
: udt_name name | attribute_name name | data_type character varying | attribute_udt_name name
| person | tags | ARRAY | _text
| person | name | text | text
| address | zip | USER-DEFINED | zip
| address | street | text | text
| person | home | USER-DEFINED | address
| address | number | smallint | int2
ALTER TABLE staff ALTER office DROP DEFAULT;
= ALTER TABLE
ALTER TYPE address ADD ATTRIBUTE city text, DROP ATTRIBUTE number;
= ALTER TYPE
ALTER TYPE address RENAME ATTRIBUTE street TO road;
= ALTER TYPE
ALTER TYPE address ALTER ATTRIBUTE city TYPE int;
! 0A000
ALTER TYPE address RENAME TO place;
= ALTER TYPE
SELECT id, to_json(who), past, office FROM staff;
: id integer | to_json json | past place[] | office place
| 3 | {"name":"Bob","home":{"road":"Elm","zip":"200","city":null},"tags":null} | {"(Fir,400,)"} | NULL
| 5 | NULL | NULL | (Side,,)
| 1 | {"name":"Cy","home":{"road":"Elm","zip":"200","city":null},"tags":["x"]} | {"(Oak,300,)","(Ash,,)"} | (Main,"9  ",)
| 2 | {"name":"Cy","home":{"road":null,"zip":null,"city":null},"tags":null} | NULL | (Main,"9  ",)
DROP DOMAIN zip;
! 2BP01
DROP DOMAIN zip CASCADE;
= DROP DOMAIN
SELECT office FROM staff;
: office place
| NULL
| (Side,)
| (Main,)
| (Main,)
DROP TYPE place CASCADE;
= DROP TYPE
SELECT * FROM staff;
: id integer | who person
| 3 | (Bob,)
| 5 | NULL
| 1 | (Cy,{x})
| 2 | (Cy,)
