SELECT 'a' || 'b', 'a' || 1, 1.50 || 'a', true || '!', 'a' || NULL, 'a'::varchar || 'b'::char(3), 'on ' || date '2024-01-02';
: ?column? text | ?column? text | ?column? text | ?column? text | ?column? text | ?column? text | ?column? text
| ab | a1 | 1.50a | true! | NULL | ab | on 2024-01-02
SELECT 1 || 2;
! 42883
SELECT concat('a', 1, NULL, true, 'b'::char(2)), concat_ws(', ', 'a', NULL, 2), concat_ws(NULL, 'a'), concat(NULL);
: concat text | concat_ws text | concat_ws text | concat text
| "a1tb " | a, 2 | NULL | ""
SELECT length('héllo'), octet_length('héllo'), bit_length('é'), char_length(''), length('a'::char(3)), octet_length('a'::char(3));
: length integer | octet_length integer | bit_length integer | char_length integer | length integer | octet_length integer
| 5 | 6 | 16 | 0 | 1 | 3
SELECT length(1);
! 42883
SELECT upper('aBc1'), lower('AbC1'), initcap('hELLO wORLD-wide 1st o''clock'), reverse('añb'), ascii('é'), ascii(''), chr(8364);
: upper text | lower text | initcap text | reverse text | ascii integer | ascii integer | chr text
| ABC1 | abc1 | Hello World-Wide 1st O'Clock | bña | 233 | 0 | €
SELECT chr(0);
! 54000

-- Positions count characters, and may lie outside the string.
SELECT substr('héllo', 2), substr('héllo', 2, 2), substr('héllo', 0, 2), substr('héllo', -5, 3), substr('héllo', 9);
: substr text | substr text | substr text | substr text | substr text
| éllo | él | h | "" | ""
SELECT substring('héllo' FROM 2 FOR 3), substring('héllo' FOR 2), substring('héllo' FROM 2 FOR 2147483647);
: substring text | substring text | substring text
| éll | hé | éllo
SELECT substr('a', 1, -1);
! 22011
SELECT left('héllo', 2), left('héllo', -2), right('héllo', 4), right('héllo', -2), left('a', 5), right('a', 0);
: left text | left text | right text | right text | left text | right text
| hé | hél | éllo | llo | a | ""
SELECT position('l' IN 'héllo'), strpos('héllo', 'x'), strpos('a', ''), starts_with('héllo', 'hé');
: position integer | strpos integer | strpos integer | starts_with boolean
| 3 | 0 | 1 | t
SELECT overlay('héllo' PLACING 'XY' FROM 2), overlay('héllo' PLACING 'XY' FROM 2 FOR 0), overlay('ab' PLACING 'X' FROM 9);
: overlay text | overlay text | overlay text
| hXYlo | hXYéllo | abX
SELECT overlay('a' PLACING 'b' FROM 0);
! 22011

SELECT trim('  a '), trim(LEADING 'xé' FROM 'éxaé'), trim(TRAILING FROM ' a '), btrim('abca', 'a'), ltrim(' a '), rtrim('a', '');
: btrim text | ltrim text | rtrim text | btrim text | ltrim text | rtrim text
| a | aé | " a" | bc | "a " | a
SELECT lpad('é', 4, 'xy'), rpad('é', 4, 'xy'), lpad('héllo', 2), lpad('a', 3), lpad('a', 3, ''), rpad('a', -1);
: lpad text | rpad text | lpad text | lpad text | lpad text | rpad text
| xyxé | éxyx | hé | "  a" | a | ""
SELECT repeat('ab', 3), repeat('a', -1), replace('aaa', 'aa', 'b'), replace('a', '', 'b'), translate('héllo', 'éloé', 'E1');
: repeat text | repeat text | replace text | replace text | translate text
| ababab | "" | ba | a | hE11
SELECT repeat('ab', 1000000000);
! 54000
SELECT lpad('a', 2000000000);
! 54000
SELECT split_part('a,b,,c', ',', 2), split_part('a,b,,c', ',', -1), split_part('a,b', ',', 3), split_part('a,b', '', 1);
: split_part text | split_part text | split_part text | split_part text
| b | c | "" | a,b
SELECT split_part('a', ',', 0);
! 22023
SELECT string_to_array('a,b,,c', ','), string_to_array('aé', NULL), string_to_array('a,b', ''), string_to_array('', ','), string_to_array('a,-', ',', '-');
: string_to_array text[] | string_to_array text[] | string_to_array text[] | string_to_array text[] | string_to_array text[]
| {a,b,"",c} | {a,é} | {"a,b"} | {} | {a,NULL}
SELECT * FROM string_to_table('a b', ' ');
: string_to_table text
| a
| b

SELECT quote_ident('abc'), quote_ident('Abc'), quote_ident('select'), quote_ident('name'), quote_ident('a"b'), quote_ident('1a'), quote_ident('');
: quote_ident text | quote_ident text | quote_ident text | quote_ident text | quote_ident text | quote_ident text | quote_ident text
| abc | "\"Abc\"" | "\"select\"" | name | "\"a\"\"b\"" | "\"1a\"" | "\"\""
SELECT quote_literal('it''s'), quote_literal('a\b'), quote_literal(1.5), quote_literal(NULL), quote_nullable(NULL), quote_nullable(true);
: quote_literal text | quote_literal text | quote_literal text | quote_literal text | quote_nullable text | quote_nullable text
| 'it''s' | E'a\\b' | '1.5' | NULL | "NULL" | 'true'
SELECT format('%s, %I, %L, %L, 100%%', 'a', 'B', 'c''d', NULL), format('%2$s %1$s %s', 1, 2), format('[%4s][%-4s][%*s]', 'é', 'b', -3, 'c');
: format text | format text | format text
| a, "B", 'c''d', NULL, 100% | 2 1 2 | [   é][b   ][c  ]
SELECT format('%s');
! 22023
SELECT format('%d', 1);
! 22023
SELECT format('%I', NULL);
! 22004

-- Bytes.
SELECT '\x00ff'::bytea || 'a', 'a\\b\001'::bytea, length('é'::bytea), substr('\x010203'::bytea, 2, 1), position('\x02'::bytea IN '\x0102'::bytea);
: ?column? bytea | bytea bytea | length integer | substr bytea | position integer
| \x00ff61 | \x615c6201 | 2 | \x02 | 2
SELECT get_byte('\x01ff', 1), set_byte('\x01ff', 0, 2), get_bit('\x0100'::bytea, 0), btrim('\x000100'::bytea, '\x00'::bytea);
: get_byte integer | set_byte bytea | get_bit integer | btrim bytea
| 255 | \x02ff | 1 | \x01
SELECT get_byte('\x01', 1);
! 2202E
SELECT md5(''), md5('é'::bytea), sha256('abc');
: md5 text | md5 text | sha256 bytea
| d41d8cd98f00b204e9800998ecf8427e | 66ddcd97cfdeabb2f6fb8a999b4bc76f | \xba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad
SELECT encode('\x00ff5c61', 'hex'), encode('\x00ff5c61', 'escape'), encode('\x00ff5c61', 'base64'), encode(repeat('a', 60)::bytea, 'base64');
: encode text | encode text | encode text | encode text
| 00ff5c61 | \000\377\\a | AP9cYQ== | "YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh\nYWFh"
SELECT decode('00 Ff', 'hex'), decode('YQ==', 'base64'), decode('a\000', 'escape'), convert_to('é', 'UTF8'), convert_from('\xc3a9', 'UTF8');
: decode bytea | decode bytea | decode bytea | convert_to bytea | convert_from text
| \x00ff | \x61 | \x6100 | \xc3a9 | é
SELECT decode('0', 'hex');
! 22023
SELECT decode('YQ', 'base64');
! 22023
SELECT encode('a', 'rot13');
! 22023
SELECT convert_from('\xff', 'UTF8');
! 22021
SELECT CHAR 'long', CHARACTER(2) 'long', 'long'::char;
: bpchar character | bpchar character | bpchar character
| long | lo | l

SELECT unistr('\0061\+01F600\u00e9\\\D83D\DE00'), parse_ident(' A . "b ""c" '), parse_ident('f(int)', false), 'B' ~<~ 'a';
: unistr text | parse_ident text[] | parse_ident text[] | ?column? boolean
| a😀é\😀 | {a,"b \"c"} | {f} | t
SELECT sha224('a'), set_bit('\x0000'::bytea, 9, 1);
: sha224 bytea | set_bit bytea
| \xabd37534c7d9a2efb9465de931cd7055ffdb8879563ae98078d6d6d5 | \x0002
SELECT unistr('\D83D');
! 42601
SELECT parse_ident('a.');
! 22023
SELECT int8send(-2), float4send(1.5), uuid_send('00010203-0405-0607-0809-0a0b0c0d0e0f');
: int8send bytea | float4send bytea | uuid_send bytea
| \xfffffffffffffffe | \x3fc00000 | \x000102030405060708090a0b0c0d0e0f

select normalize(U&'e\0301\+01E030\+01E08F\0323e\0301', nfkc)::bytea, U&'\+01CCD6' is nfkd normalized, normalize(U&'\+0105D2\0307', nfc)::bytea;
: normalize bytea | is_normalized boolean | normalize bytea
| \xc3a9d0b0cca3f09e828fc3a9 | f | \xf0909789
