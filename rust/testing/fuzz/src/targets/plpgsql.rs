//! The parser of PL/pgSQL, which reads whatever a client sends as the body of a routine.

use aurora_sql_syntax::program::{Header, Precedence, Returns, parse_plpgsql, parse_sql_body};

use super::Target;

const SAMPLES: [&str; 6] = [
    "#variable_conflict use_column\n<<top>> DECLARE b ALIAS FOR $1; c CONSTANT numeric(5,2) NOT NULL := 1.5; \
     d t.x%TYPE; \"é\"\"\" t%ROWTYPE; BEGIN top.d[1:2].y := E'\\'' || $q$;$q$; /* a /* b */ */ END top; -- end",
    "BEGIN IF a THEN NULL; ELSIF (CASE WHEN a THEN 1 END) THEN RETURN; ELSE CASE a WHEN 1, 2 THEN COMMIT AND CHAIN; \
     ELSE CALL p(a, b => f.a); END CASE; END IF; END",
    "BEGIN <<l>> FOR i IN REVERSE 9..1 BY 2 LOOP WHILE i > 0 LOOP CONTINUE l WHEN a; EXIT; END LOOP; END LOOP l; \
     FOREACH a SLICE 1 IN ARRAY $1 LOOP RETURN NEXT a; END LOOP; FOR a IN EXECUTE 'x' USING 1, 2 LOOP END LOOP; END",
    "DECLARE c NO SCROLL CURSOR (x int, y text) FOR SELECT x; BEGIN OPEN c (y := 'y', x := 1); FETCH ABSOLUTE -1 FROM c \
     INTO a; MOVE BACKWARD ALL IN c; CLOSE c; FOR r IN c (1, 2) LOOP END LOOP; OPEN a FOR TABLE t; END",
    "BEGIN RAISE NOTICE '% %%', a USING HINT = 'h'; ASSERT a, 'm'; EXCEPTION WHEN SQLSTATE '22012' OR unique_violation \
     THEN GET STACKED DIAGNOSTICS a = MESSAGE_TEXT; RAISE; WHEN OTHERS THEN RAISE no_data_found; END",
    "BEGIN INSERT INTO t VALUES (new.*) RETURNING x INTO STRICT new.x, a; PERFORM 1; EXECUTE 'x' INTO a USING a; \
     CREATE FUNCTION g() BEGIN ATOMIC SELECT 1; END; RETURN new; END",
];

pub(super) fn targets() -> Vec<Target> {
    let parse = |bytes: &[u8]| {
        let source = String::from_utf8_lossy(bytes);
        for returns in [Returns::Set, Returns::Trigger, Returns::Nothing] {
            let header = Header {
                name: "f",
                parameters: vec![("a", true)],
                has_outputs: false,
                returns,
            };
            let _ = parse_plpgsql(&source, &header, Precedence::Error);
            let _ = parse_sql_body(&source, &header);
        }
    };
    let samples = SAMPLES
        .iter()
        .map(|text| text.as_bytes().to_vec())
        .collect();
    vec![Target::new("plpgsql", samples, parse).weighing(20)]
}
