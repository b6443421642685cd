SELECT soundex('a');
! 42883
-- A user's function may have such a name.
CREATE FUNCTION difference(int, int) RETURNS int LANGUAGE sql RETURN $1 - $2;
= CREATE FUNCTION
CREATE SCHEMA own;
= CREATE SCHEMA
CREATE FUNCTION own.soundex(text) RETURNS text LANGUAGE sql IMMUTABLE RETURN 'own';
= CREATE FUNCTION
CREATE VIEW sounds AS SELECT own.soundex('a');
= CREATE VIEW
CREATE TABLE defaults (sound text DEFAULT own.soundex('a'));
= CREATE TABLE
SELECT * FROM sounds;
: soundex text
| own
CREATE EXTENSION fuzzystrmatch;
= CREATE EXTENSION
INSERT INTO defaults DEFAULT VALUES RETURNING sound, (TABLE sounds), soundex('a');
: sound text | soundex text | soundex text
| own | own | A000
= INSERT 0 1
SET search_path = own, public;
= SET
SELECT soundex('a'), public.soundex('a');
: soundex text | soundex text
| own | A000
SET search_path = public, own;
= SET
SELECT soundex('a'), own.soundex('a');
: soundex text | soundex text
| A000 | own
RESET search_path;
= RESET
SELECT difference(3, 1), difference('Anne', 'Ann'), difference('Anne', 'Margaret'), difference('', ''), text_soundex('b-b');
: difference integer | difference integer | difference integer | difference integer | text_soundex text
| 2 | 4 | 0 | 4 | B100
SELECT w, soundex(w), metaphone(w, 9), dmetaphone(w), dmetaphone_alt(w), daitch_mokotoff(w)
  FROM string_to_table(',42,Ashcraft,Aebersold,Bacher,Bellocchio,Breaux,Cabrillo,Caesar,chorus,Czerny,dumber,edge,Filipowicz,Gallegos,ghost,gnome,Hugh,island,Jackson,Jose,knight,laugh,McClellan,Michael,Müller,Orchid,Rogier,San Jacinto,Schenker,Schwarzenegger,science,signed,Smith,succeed,sugar,Tagliaro,Thomas,Tymczak,Wasserman,Whale,Xavier,Zhao,Szujzhjshd,Wałęsa', ',') w;
: w text | soundex text | metaphone text | dmetaphone text | dmetaphone_alt text | daitch_mokotoff text[]
| "" | "" | "" | "" | "" | NULL
| 42 | "" | "" | "" | "" | NULL
| Ashcraft | A226 | AXKRFT | AXKR | AXKR | {045973,049730}
| Aebersold | A162 | EBRSLT | APRS | APRS | {079483,074830}
| Bacher | B260 | BXR | PKR | PKR | {759000,749000}
| Bellocchio | B420 | BLKX | PLX | PLX | {785000,785400,784500,784000}
| Breaux | B620 | BRKS | PR | PR | {795400}
| Cabrillo | C164 | KBRL | KPRL | KPR | {579800,479800}
| Caesar | C260 | KSR | SSR | SSR | {549000,449000}
| chorus | C620 | XRS | KRS | KRS | {594000,494000}
| Czerny | C650 | KSRN | SRN | XRN | {496000}
| dumber | D516 | TMR | TMR | TMR | {367900}
| edge | E320 | EJ | AJ | AJ | {035000}
| Filipowicz | F412 | FLPWKS | FLPT | FLPF | {787740}
| Gallegos | G422 | KLKS | KLKS | KKS | {585400}
| ghost | G230 | FST | KST | KST | {543000}
| gnome | G550 | NM | NM | NM | {566000}
| Hugh | H200 | HF | H | H | {550000}
| island | I245 | ISLNT | ALNT | ALNT | {048630}
| Jackson | J250 | JKSN | JKSN | AKSN | {154600,145460,454600,445460}
| Jose | J200 | JS | HS | HS | {140000,440000}
| knight | K523 | NFT | NT | NT | {565300}
| laugh | L200 | LF | LF | LF | {850000}
| McClellan | M244 | MKKLLN | MKLL | MKLL | {654886,645886,658860,648860}
| Michael | M240 | MXL | MKL | MXL | {658000,648000}
| Müller | M460 | MLR | MLR | MLR | {689000}
| Orchid | O623 | ORXT | ARKT | ARKT | {095300,094300}
| Rogier | R260 | RJR | RJ | RJR | {959000}
| San Jacinto | S522 | SNJSNT | SNHS | SNHS | {464563,464463,465630,464630}
| Schenker | S526 | SKNKR | XNKR | SKNK | {465900}
| Schwarzenegger | S625 | XWRSNKR | XRSN | XFRT | {479465,474659}
| science | S520 | SNS | SNS | SNS | {265000,264000}
| signed | S253 | SNT | SNT | SKNT | {456300}
| Smith | S530 | SM0 | SM0 | XMT | {463000}
| succeed | S230 | SKST | SKST | SKST | {453000,454300,445300,443000}
| sugar | S260 | SKR | XKR | SKR | {459000}
| Tagliaro | T246 | TKLR | TKLR | TLR | {358900}
| Thomas | T520 | 0MS | TMS | TMS | {364000}
| Tymczak | T522 | TMKSK | TMSK | TMXK | {364500}
| Wasserman | W265 | WSRMN | ASRM | FSRM | {749660}
| Whale | W400 | HL | AL | AL | {758000}
| Xavier | X160 | SFR | SF | SFR | {579000}
| Zhao | Z000 | SH | J | J | {400000}
| Szujzhjshd | S223 | SSJSJXT | SJXT | XJXT | {443000,444000}
| Wałęsa | W200 | WS | AS | FS | {764000,740000}
SELECT metaphone('Thompson', 2), metaphone('ax', 2), metaphone('', 0);
: metaphone text | metaphone text | metaphone text
| 0M | AK | ""
SELECT metaphone('a', 0);
! 2200F
SELECT metaphone('a', 256);
! 22023
SELECT metaphone(repeat('a', 256), 1);
! 22023
SELECT levenshtein('kitten', 'sitting'), levenshtein('é', 'e'), levenshtein('', repeat('a', 300)), levenshtein('abc', 'xbcde', 2, 3, 9), levenshtein('abc', '', 2, 3, 9);
: levenshtein integer | levenshtein integer | levenshtein integer | levenshtein integer | levenshtein integer
| 3 | 1 | 300 | 9 | 9
SELECT levenshtein_less_equal('kitten', 'sitting', n), levenshtein_less_equal('abc', 'x', 2, 3, 4, n) FROM unnest('{-1,0,2,3,20}'::int[]) n;
: levenshtein_less_equal integer | levenshtein_less_equal integer
| 3 | 10
| 1 | 1
| 3 | 3
| 3 | 4
| 3 | 10
SELECT levenshtein(repeat('a', 256), 'a');
! 22023
CREATE TABLE people (name text, sound text GENERATED ALWAYS AS (dmetaphone(name)) STORED);
= CREATE TABLE
CREATE INDEX ON people USING gin (daitch_mokotoff(name));
= CREATE INDEX
INSERT INTO people VALUES ('Schwartz'), ('Shvarts'), ('Miller');
= INSERT 0 3
SELECT * FROM people WHERE daitch_mokotoff(name) && daitch_mokotoff('Swartz') ORDER BY name;
: name text | sound text
| Schwartz | XRTS
| Shvarts | XFRT
DROP EXTENSION fuzzystrmatch;
! 2BP01
DROP EXTENSION fuzzystrmatch CASCADE;
= DROP EXTENSION
SELECT * FROM people ORDER BY name;
: name text
| Miller
| Schwartz
| Shvarts
