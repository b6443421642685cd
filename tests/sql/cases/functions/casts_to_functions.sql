-- Each row gets the function of its own name, also where names repeat.
SELECT n, to_regproc(n) FROM unnest('{pi,pi,now,absent,pi}'::text[]) n;
: n text | to_regproc regproc
| pi | pi
| pi | pi
| now | now
| absent | NULL
| pi | pi
SELECT typname FROM pg_type WHERE typname IN ('int4', '_int4', '_text') AND typinput = 'array_in(cstring,oid,integer)'::regprocedure;
: typname name
| _int4
| _text
