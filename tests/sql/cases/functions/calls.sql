-- Named arguments.
SELECT make_date(day => 3, year => 2024, month := 2), make_time(1, sec => 3, min => 2), make_interval(1, mins => 2);
SELECT jsonb_set('{}', '{a}', '1', create_if_missing => false), jsonb_set_lax('{"a": 1}', '{a}', NULL, null_value_treatment => 'delete_key');
SELECT * FROM jsonb_each(from_json => '{"a": 1}');
SELECT make_date(year => 1, 2, 3);
SELECT make_date(year => 1, year => 2);
SELECT make_date(1, 2, year => 3);
SELECT make_date(1, day => 3);
SELECT lower(x => 'a');

-- VARIADIC.
SELECT concat(VARIADIC a), concat_ws('-', VARIADIC a), num_nulls(VARIADIC a), jsonb_build_array(VARIADIC a), format('x', VARIADIC a)
  FROM (VALUES (ARRAY[1, NULL, 3]), ('{}'), (NULL)) v (a);
SELECT json_build_object(VARIADIC '{{a,1},{b,2}}'::text[]), jsonb_extract_path_text('{"a": [5]}', VARIADIC '{a,0}');
SELECT concat(VARIADIC 1);
SELECT concat(VARIADIC ARRAY[1], 2);

-- Calls with keywords, also as a view stores them.
CREATE VIEW v AS SELECT format('%s%s', VARIADIC ARRAY[1, 2]), substring('abcd' SIMILAR 'a#"b_#"%' ESCAPE '#'), substring('abcd' FOR 2 FROM 3) AS tail,
  trim(LEADING FROM ' a '), overlay('abc', 'x', 2), normalize(U&'\FB01', NFKC), U&'e\0301' IS NORMALIZED, 'é' IS NOT NFD NORMALIZED AS composed;
SELECT * FROM v;
