-- CREATE TYPE ... AS RANGE.
CREATE TYPE floatrange AS RANGE (subtype = float8, subtype_diff = float8mi);
= CREATE TYPE
CREATE TYPE shift AS RANGE (subtype = time);
= CREATE TYPE
CREATE TYPE steps AS RANGE (subtype = int, multirange_type_name = stairs);
= CREATE TYPE
CREATE TYPE words AS RANGE (subtype = text, collation = "C");
= CREATE TYPE
CREATE TYPE hosts AS RANGE (subtype = inet);
= CREATE TYPE
SELECT floatrange(1, 2.5), steps(1, 3, '(]'), '(1,2)'::steps, words('a]', 'b c'), hosts('10.0.0.1', NULL), shift('9:00', '9:00');
: floatrange floatrange | steps steps | steps steps | words words | hosts hosts | shift shift
| [1,2.5) | (1,3] | (1,2) | ["a]","b c") | [10.0.0.1,) | empty
SELECT floatmultirange(floatrange(1, 2), floatrange(2, 3)), stairs(), '{[1,2],[3,4]}'::stairs, steps(1, 2)::stairs, multirange(shift('1:00', NULL));
: floatmultirange floatmultirange | stairs stairs | stairs stairs | steps stairs | multirange shift_multirange
| {[1,3)} | {} | {[1,2],[3,4]} | {[1,2)} | {[01:00:00,)}
SELECT steps(1, 5) @> 3, steps(1, 5) && '[4,9]', steps(1, 5) * steps(3, 9), lower(shift('9:00', '17:00')), steps(1, 2, '[]') -|- steps(3, 4);
: ?column? boolean | ?column? boolean | ?column? steps | lower time without time zone | ?column? boolean
| t | t | [3,5) | 09:00:00 | f
SELECT steps(1, 5) && int4range(1, 2);
! 42883
SELECT steps(1, 5) = ROW(1, 5);
! 42883
SELECT steps(2, 1);
! 22000
SELECT steps(1.5, 2);
! 42883
SELECT steps(1);
! 42883
CREATE TABLE rota (hours shift PRIMARY KEY CHECK (hours <@ shift('6:00', '22:00')), breaks shift_multirange, levels steps[] DEFAULT ARRAY[steps(1, 2)]);
= CREATE TABLE
INSERT INTO rota VALUES ('[9:00,17:00)', '{[12:00,13:00)}'), (shift('6:00', '10:00'), NULL);
= INSERT 0 2
INSERT INTO rota VALUES ('[09:00:00,17:00)');
! 23505
INSERT INTO rota VALUES ('[1:00,2:00)');
! 23514
@ ["[9:00,17:00)"]
SELECT hours::shift_multirange - breaks, to_json(rota) FROM rota WHERE hours = $1;
: ?column? shift_multirange | to_json json
| {[09:00:00,12:00:00),[13:00:00,17:00:00)} | {"hours":"[09:00:00,17:00:00)","breaks":"{[12:00:00,13:00:00)}","levels":["[1,2)"]}
SELECT range_agg(hours), range_intersect_agg(hours) FROM rota;
: range_agg shift_multirange | range_intersect_agg shift
| {[06:00:00,17:00:00)} | [09:00:00,10:00:00)
SELECT hours FROM json_populate_record(NULL::rota, '{"hours": "[1:00,)"}');
: hours shift
| [01:00:00,)
CREATE VIEW mornings AS SELECT hours * shift(NULL, '12:00') AS part FROM rota;
= CREATE VIEW
ALTER TYPE shift RENAME TO turn;
= ALTER TYPE
SELECT * FROM mornings ORDER BY 1;
: part turn
| [06:00:00,10:00:00)
| [09:00:00,12:00:00)
INSERT INTO rota VALUES ('[7:00,8:00)');
= INSERT 0 1
SELECT * FROM rota ORDER BY hours;
: hours turn | breaks shift_multirange | levels steps[]
| [06:00:00,10:00:00) | NULL | {"[1,2)"}
| [07:00:00,08:00:00) | NULL | {"[1,2)"}
| [09:00:00,17:00:00) | {[12:00:00,13:00:00)} | {"[1,2)"}
SELECT typname, typtype, typcategory, typalign, typinput FROM pg_type WHERE typname IN ('turn', 'stairs', '_steps') ORDER BY 1;
: typname name | typtype "char" | typcategory "char" | typalign "char" | typinput regproc
| _steps | b | A | i | array_in
| stairs | m | R | i | multirange_in
| turn | r | R | d | range_in
SELECT rngsubtype::regtype, rngmultitypid::regtype, rngsubdiff FROM pg_range WHERE rngtypid = 'floatrange'::regtype;
: rngsubtype regtype | rngmultitypid regtype | rngsubdiff regproc
| double precision | floatmultirange | float8mi
DROP TYPE stairs;
! 2BP01
DROP TYPE turn;
! 2BP01
DROP TYPE steps CASCADE;
= DROP TYPE
SELECT to_regtype('stairs'), * FROM rota ORDER BY hours;
: to_regtype regtype | hours turn | breaks shift_multirange
| NULL | [06:00:00,10:00:00) | NULL
| NULL | [07:00:00,08:00:00) | NULL
| NULL | [09:00:00,17:00:00) | {[12:00:00,13:00:00)}
CREATE TYPE bad AS RANGE (subtype = json);
! 42704
CREATE TYPE bad AS RANGE (subtype_diff = float8mi);
! 42601
CREATE TYPE bad AS RANGE (subtype = int, subtype_diff = float8mi);
! 42883
CREATE TYPE bad AS RANGE (subtype = int, multirange_type_name = words);
! 42710
SELECT to_regtype('bad');
: to_regtype regtype
| NULL
