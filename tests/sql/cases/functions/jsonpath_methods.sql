SELECT '$.a.bigint().boolean().date().decimal().decimal(4).decimal(+4, -2).integer().number().string().time().time(3).time_tz().time_tz(1).timestamp().timestamp(2).timestamp_tz().timestamp_tz(0).date.string'::jsonpath;
: jsonpath jsonpath
| $."a".bigint().boolean().date().decimal().decimal(4).decimal(4,-2).integer().number().string().time().time(3).time_tz().time_tz(1).timestamp().timestamp(2).timestamp_tz().timestamp_tz(0)."date"."string"
SELECT '0x1F + 0o17 + 0b11 + 1_000 + 1_0.0_1e1_0'::jsonpath;
: jsonpath jsonpath
| ((((31 + 15) + 3) + 1000) + 100100000000)
SELECT '1__0'::jsonpath;
! 42601
SELECT '0x'::jsonpath;
! 42601
SELECT '0x_1'::jsonpath;
! 42601
SELECT '$.date(1)'::jsonpath;
! 42601
SELECT '$.time(-1)'::jsonpath;
! 42601
SELECT '$.time(1.5)'::jsonpath;
! 42601
SELECT '$.decimal(1, 2, 3)'::jsonpath;
! 42601
SELECT v, jsonb_path_query_array(v, '$.bigint()', silent => true) AS bigint, jsonb_path_query_array(v, '$.integer()', silent => true) AS integer, jsonb_path_query_array(v, '$.number()', silent => true) AS number, jsonb_path_query_array(v, '$.decimal(4, 1)', silent => true) AS decimal, jsonb_path_query_array(v, '$.boolean()', silent => true) AS boolean, jsonb_path_query_array(v, '$.string()', silent => true) AS string FROM (VALUES (jsonb 'null'), ('true'), ('0'), ('1.0'), ('2.55'), ('-3'), ('12345678901'), ('1e30'), ('"12"'), ('" 1.55 "'), ('"0x1f"'), ('"yes"'), ('" t"'), ('"of"'), ('"NaN"'), ('"inf"'), ('"a"'), ('""'), ('[1,"0"]'), ('[[1]]'), ('{}')) t (v);
: v jsonb | bigint jsonb | integer jsonb | number jsonb | decimal jsonb | boolean jsonb | string jsonb
| null | [] | [] | [] | [] | [] | []
| true | [] | [] | [] | [] | [true] | ["true"]
| 0 | [0] | [0] | [0] | [0.0] | [false] | ["0"]
| 1.0 | [1] | [1] | [1.0] | [1.0] | [] | ["1.0"]
| 2.55 | [3] | [3] | [2.55] | [2.6] | [] | ["2.55"]
| -3 | [-3] | [-3] | [-3] | [-3.0] | [true] | ["-3"]
| 12345678901 | [12345678901] | [] | [12345678901] | [] | [] | ["12345678901"]
| 1000000000000000000000000000000 | [] | [] | [1000000000000000000000000000000] | [] | [] | ["1000000000000000000000000000000"]
| "\"12\"" | [12] | [12] | [12] | [12.0] | [] | ["12"]
| "\" 1.55 \"" | [] | [] | [1.55] | [1.6] | [] | [" 1.55 "]
| "\"0x1f\"" | [31] | [31] | [31] | [31.0] | [] | ["0x1f"]
| "\"yes\"" | [] | [] | [] | [] | [true] | ["yes"]
| "\" t\"" | [] | [] | [] | [] | [] | [" t"]
| "\"of\"" | [] | [] | [] | [] | [false] | ["of"]
| "\"NaN\"" | [] | [] | [] | [] | [] | ["NaN"]
| "\"inf\"" | [] | [] | [] | [] | [] | ["inf"]
| "\"a\"" | [] | [] | [] | [] | [] | ["a"]
| "\"\"" | [] | [] | [] | [] | [] | [""]
| [1, "0"] | [1, 0] | [1, 0] | [1, 0] | [1.0, 0.0] | [true, false] | ["1", "0"]
| [[1]] | [] | [] | [] | [] | [] | []
| {} | [] | [] | [] | [] | [] | []
SELECT jsonb_path_query('"a"', '$.integer()');
! 22036
SELECT jsonb_path_query('null', '$.bigint()');
! 22036
SELECT jsonb_path_query('1.5', '$.boolean()');
! 22036
SELECT jsonb_path_query('{}', '$.string()');
! 22036
SELECT jsonb_path_query('[1]', 'strict $.string()');
! 22036
SELECT jsonb_path_query('"NaN"', '$.number()');
! 22036
SELECT jsonb_path_query('1234', '$.decimal(3)');
! 22036
SELECT jsonb_path_query('1234.5', '$.decimal(6, -2)'), jsonb_path_query('1234.5', '$.decimal(6)'), jsonb_path_query('1234.5', '$.decimal()');
: jsonb_path_query jsonb | jsonb_path_query jsonb | jsonb_path_query jsonb
| 1200 | 1235 | 1234.5
SELECT jsonb_path_query('1', '$.decimal(0)');
! 22023
SELECT jsonb_path_query('1', '$.decimal(0)', silent => true);
: jsonb_path_query jsonb
SELECT jsonb_path_query('1', '$.decimal(5, 1001)');
! 22023
SELECT jsonb_path_query('1', '$.decimal(12345678901)');
! 22036
SELECT jsonb_path_query('1', '$.time()');
! 22031
SELECT jsonb_path_query('"a"', '$.date()');
! 22031
SELECT jsonb_path_query('"01:02:03"', '$.date()');
! 22031
SELECT jsonb_path_query('"01:02:03"', '$.time(12345678901)');
! 22031
SELECT jsonb_path_query('"2020-01-02 01:02:03+04"', '$.date()');
! 0A000
SELECT jsonb_path_query('"2020-01-02"', '$.timestamp_tz()', silent => true);
! 0A000
SELECT jsonb_path_query('"01:02:03+04"', '$.time()');
! 0A000
SELECT jsonb_path_query('"01:02:03"', '$.time_tz()');
! 0A000
SELECT v, jsonb_path_query_array(v, '$.time_tz()', silent => true) FROM (VALUES (jsonb '"01:02:03+04"'), ('"2020-01-02"'), ('"2020-01-02 01:02:03"')) t (v);
: v jsonb | jsonb_path_query_array jsonb
| "\"01:02:03+04\"" | ["01:02:03+04:00"]
| "\"2020-01-02\"" | []
| "\"2020-01-02 01:02:03\"" | []
SET timezone = 'Asia/Kolkata';
= SET
SELECT v, jsonb_path_query_array_tz(v, '$.date()', silent => true) AS date, jsonb_path_query_array_tz(v, '$.time(1)', silent => true) AS time, jsonb_path_query_array_tz(v, '$.time_tz(1)', silent => true) AS time_tz, jsonb_path_query_array_tz(v, '$.timestamp(1)', silent => true) AS timestamp, jsonb_path_query_array_tz(v, '$.timestamp_tz(1)', silent => true) AS timestamp_tz, jsonb_path_query_array_tz(v, '$.datetime().string()') AS string FROM (VALUES (jsonb '"2020-01-02"'), ('"01:02:03.46"'), ('"23:59:59.99"'), ('"01:02:03.46+04"'), ('"2020-01-02 23:59:59.96"'), ('"2020-01-02T22:02:03.46-04:30"'), ('"2020-01-02T22:02:03Z"')) t (v);
: v jsonb | date jsonb | time jsonb | time_tz jsonb | timestamp jsonb | timestamp_tz jsonb | string jsonb
| "\"2020-01-02\"" | ["2020-01-02"] | [] | [] | ["2020-01-02T00:00:00"] | ["2020-01-02T00:00:00+05:30"] | ["2020-01-02"]
| "\"01:02:03.46\"" | [] | ["01:02:03.5"] | ["01:02:03.5+05:30"] | [] | [] | ["01:02:03.46"]
| "\"23:59:59.99\"" | [] | ["24:00:00"] | ["24:00:00+05:30"] | [] | [] | ["23:59:59.99"]
| "\"01:02:03.46+04\"" | [] | ["01:02:03.5"] | ["01:02:03.5+04:00"] | [] | [] | ["01:02:03.46+04:00"]
| "\"2020-01-02 23:59:59.96\"" | ["2020-01-02"] | ["24:00:00"] | [] | ["2020-01-03T00:00:00"] | ["2020-01-03T00:00:00+05:30"] | ["2020-01-02T23:59:59.96"]
| "\"2020-01-02T22:02:03.46-04:30\"" | ["2020-01-03"] | ["08:02:03.5"] | ["08:02:03.5+05:30"] | ["2020-01-03T08:02:03.5"] | ["2020-01-02T22:02:03.5-04:30"] | ["2020-01-02T22:02:03.46-04:30"]
| "\"2020-01-02T22:02:03Z\"" | ["2020-01-03"] | ["03:32:03"] | ["03:32:03+05:30"] | ["2020-01-03T03:32:03"] | ["2020-01-02T22:02:03+00:00"] | ["2020-01-02T22:02:03+00:00"]
SELECT jsonb_path_query('"01:02:03.1234567"', '$.time(7)');
! 22031
SELECT jsonb_path_query('"01:02:03.123456"', '$.time(7)');
: jsonb_path_query jsonb
| "\"01:02:03.123456\""
SELECT jsonb_path_query('["2020-01-02", "2021-01-01"]', '$[*] ? (@.date() > "2020-06-01".date()).date().type()');
: jsonb_path_query jsonb
| "\"date\""
SELECT JSON_QUERY('1', '$x' PASSING timestamptz '2020-01-02 03:04+05' AS x), JSON_VALUE('1', '$x' PASSING timestamptz '2020-01-02 03:04+05' AS x);
: json_query jsonb | json_value text
| "\"2020-01-01T22:04:00+00:00\"" | 2020-01-02 03:34:00+05:30
SELECT v, jsonb_path_query_array(to_jsonb(v), '$.datetime()', silent => true) FROM unnest(ARRAY['2020-01-02 01:02:03 +04', '2020-01-02 01:02:03UTC', '2020-01-02T01:02:03z', '01:02:03EST', '01:02:03.5Z', '2020-01-02 01:02:03 Z', '2020-01-02 01:02:03+0430', '2012-01-02 01:02:03MSK', '2020-01-02 01:02:03-4', '01:02:03ABC']) v;
: v text | jsonb_path_query_array jsonb
| 2020-01-02 01:02:03 +04 | ["2020-01-02T01:02:03+04:00"]
| 2020-01-02 01:02:03UTC | ["2020-01-02T01:02:03+00:00"]
| 2020-01-02T01:02:03z | ["2020-01-02T01:02:03+00:00"]
| 01:02:03EST | ["01:02:03-05:00"]
| 01:02:03.5Z | ["01:02:03.5+00:00"]
| 2020-01-02 01:02:03 Z | []
| 2020-01-02 01:02:03+0430 | []
| 2012-01-02 01:02:03MSK | ["2012-01-02T01:02:03+04:00"]
| 2020-01-02 01:02:03-4 | ["2020-01-02T01:02:03-04:00"]
| 01:02:03ABC | []
