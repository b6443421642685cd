//! The functions of SQL/JSON. PostgreSQL prints each with the type of its result, and without the clauses that are defaults.

use aurora_datum::custom::JSONPATH;
use aurora_datum::{Modifier, Type, quoted};
use aurora_sql_syntax::queries::{JsonBehavior, JsonClauses, JsonInput, JsonKind};
use aurora_sql_syntax::recurse;
use sqlparser::ast;

use super::Printer;
use super::layout::{Doc, HALF_STEP, Piece};
use super::operand::{Form, Operand, Parent};

const UNIQUE: &str = " WITH UNIQUE KEYS";

fn words_if(condition: bool, words: &str) -> &str {
    if condition { words } else { "" }
}

/// Items on lines of their own, indented further.
fn indented(items: Vec<Doc>) -> Doc {
    let lines = items.into_iter().map(|item| doc![Piece::Line(0), item]);
    doc![
        Piece::Indent(HALF_STEP),
        Doc::joined(lines, ","),
        Piece::Indent(-HALF_STEP)
    ]
}

fn has_name(clauses: &JsonClauses<'_>, name: &str) -> bool {
    clauses.name.as_deref() == Some(name)
        || clauses
            .columns
            .iter()
            .any(|of| recurse(|| has_name(of, name)))
}

/// Names the paths of a table that have no name.
struct PathNames<'a, 't> {
    table: &'a JsonClauses<'t>,
    count: usize,
}

impl PathNames<'_, '_> {
    fn name_of(&mut self, path: &JsonClauses<'_>) -> String {
        if let Some(name) = &path.name {
            return quoted(name);
        }
        loop {
            let name = format!("json_table_path_{}", self.count);
            self.count += 1;
            if !has_name(self.table, &name) {
                return name;
            }
        }
    }
}

impl Printer<'_> {
    /// A string of any type as `text`, and any other value as it is.
    fn string_as_text(&mut self, tree: &ast::Expr) -> Option<Operand> {
        let value = self.expr_as(tree, Type::Text)?;
        Some(if value.ty.base().is_string() {
            self.coerced(value, Type::Text)
        } else {
            value
        })
    }

    pub(super) fn json_test(
        &mut self,
        tree: &ast::Expr,
        kind: Option<&ast::JsonPredicateType>,
        is_unique: bool,
    ) -> Option<Operand> {
        let value = self.string_as_text(tree)?;
        let kind = kind.filter(|kind| **kind != ast::JsonPredicateType::Value);
        let kind = kind.map_or(String::new(), |kind| format!(" {kind}"));
        let doc = doc![
            self.within(value, Parent::Other),
            " IS JSON",
            kind,
            words_if(is_unique, UNIQUE)
        ];
        Some(Operand::new(self.grouped(doc), Type::Bool, Form::Test))
    }

    /// `plain` has the types for which the format changes nothing.
    fn json_input(&mut self, input: JsonInput<'_>, plain: &[Type]) -> Option<Doc> {
        let value = self.listed(input.value)?;
        let value = self.settled(value, Type::Text);
        let format = match input
            .format
            .filter(|_| !plain.contains(&value.ty))
            .map(|of| of.encoding)
        {
            Some(Some(name)) => format!(" FORMAT JSON ENCODING {name}"),
            Some(None) => " FORMAT JSON".to_owned(),
            None => String::new(),
        };
        Some(doc![value, format])
    }

    fn json_part(&mut self, input: JsonInput<'_>) -> Option<Doc> {
        self.json_input(input, &[Type::Json, Type::Jsonb])
    }

    fn json_path(&mut self, clauses: &JsonClauses<'_>) -> Option<Doc> {
        let path = self.expr(clauses.inputs.last()?.value)?;
        let path = self.cast(path, (JSONPATH.ty(), Modifier::None), "jsonpath");
        Some(match path.form {
            Form::Constant(bare) => bare.into(),
            _ => path.doc,
        })
    }

    fn json_variables(&mut self, clauses: &JsonClauses<'_>) -> Option<Vec<Doc>> {
        let variable = |(input, name): &(JsonInput<'_>, String)| {
            Some(doc![self.json_part(*input)?, " AS ", quoted(name)])
        };
        clauses.passing.iter().map(variable).collect()
    }

    /// `ty` is that of the result.
    pub(super) fn json_call(
        &mut self,
        kind: JsonKind,
        clauses: &JsonClauses<'_>,
        call: &ast::Function,
        ty: Type,
    ) -> Option<Operand> {
        let output = match &clauses.output {
            Some(output) => self.declared(&output.data_type)?,
            None => (ty, Modifier::None),
        };
        let has_format = ty == Type::Jsonb
            && clauses
                .output
                .as_ref()
                .is_some_and(|of| of.format.is_some());
        let returning = doc![
            " RETURNING ",
            self.type_name(output.0, output.1),
            words_if(has_format, " FORMAT JSON")
        ];
        let (first, unique) = (
            clauses.inputs.first().copied(),
            words_if(clauses.is_unique, UNIQUE),
        );
        let mut form = Form::Closed;
        let inner = match kind {
            JsonKind::Parse
                if clauses.is_unique && self.facts.type_of(first?.value) != Some(Type::Bytea) =>
            {
                doc![self.string_as_text(first?.value)?, unique]
            }
            JsonKind::Parse => doc![self.json_input(first?, &[Type::Json])?, unique],
            JsonKind::Scalar => self.json_part(first?)?,
            JsonKind::Serialize => doc![self.json_part(first?)?, returning],
            JsonKind::Object | JsonKind::ObjectAgg => {
                let member = |pair: &[JsonInput<'_>]| {
                    Some(doc![
                        self.expr(pair[0].value)?,
                        " : ",
                        self.json_part(*pair.get(1)?)?
                    ])
                };
                let members: Vec<Doc> = clauses
                    .inputs
                    .chunks(2)
                    .map(member)
                    .collect::<Option<_>>()?;
                let nulls = words_if(clauses.is_absent_on_null == Some(true), " ABSENT ON NULL");
                doc![Doc::list(members), nulls, unique, returning]
            }
            JsonKind::Array | JsonKind::ArrayAgg => {
                let elements: Vec<Doc> = clauses
                    .inputs
                    .iter()
                    .map(|of| self.json_part(*of))
                    .collect::<Option<_>>()?;
                let mut doc = Doc::list(elements);
                for (at, key) in clauses.order.iter().enumerate() {
                    let value = self.expr(&key.expr)?;
                    doc.push(doc![
                        if at == 0 { " ORDER BY " } else { ", " },
                        self.directed(self.key(value), key)?
                    ]);
                }
                doc![
                    doc,
                    words_if(clauses.is_absent_on_null == Some(false), " NULL ON NULL"),
                    returning
                ]
            }
            JsonKind::Exists | JsonKind::Value | JsonKind::Query => {
                form = Form::Construct;
                let mut doc = doc![
                    self.json_input(first?, &[Type::Jsonb])?,
                    ", ",
                    self.json_path(clauses)?
                ];
                if !clauses.passing.is_empty() {
                    doc.push(doc![" PASSING ", Doc::list(self.json_variables(clauses)?)]);
                }
                if kind != JsonKind::Exists {
                    doc.push(returning);
                }
                doc![doc, self.json_options(kind, clauses, output)?]
            }
            JsonKind::Table => return None,
        };
        let doc = doc![kind.name(), "(", inner, self.end_of_call(call)?];
        Some(Operand {
            modifier: output.1,
            ..Operand::new(doc, ty, form)
        })
    }

    /// The wrapper, the quotes, ON EMPTY and ON ERROR.
    fn json_options(
        &mut self,
        kind: JsonKind,
        clauses: &JsonClauses<'_>,
        output: (Type, Modifier),
    ) -> Option<Doc> {
        let mut doc = Doc::default();
        if kind == JsonKind::Query {
            let quotes = if clauses.omits_quotes == Some(true) {
                "OMIT"
            } else {
                "KEEP"
            };
            doc.push(format!(
                " {} WRAPPER {quotes} QUOTES",
                clauses.wrapper.unwrap_or("WITHOUT")
            ));
        }
        for (clause, behavior) in [
            (" ON EMPTY", clauses.on_empty),
            (" ON ERROR", clauses.on_error),
        ] {
            match behavior {
                None | Some(JsonBehavior::Words("NULL" | "FALSE")) => {}
                Some(JsonBehavior::Words(words)) => doc.push(doc![" ", words, clause]),
                Some(JsonBehavior::Default(tree)) => {
                    let mut value = self.expr(tree)?;
                    // These are converted at each use, and not by a cast.
                    if !matches!(value.ty, Type::Jsonb | Type::Bool)
                        && value.form != Form::Literal(None)
                    {
                        value = self.cast(value, output, &self.type_name(output.0, output.1));
                    }
                    doc.push(doc![" DEFAULT ", value, clause]);
                }
            }
        }
        Some(doc)
    }

    pub(super) fn json_table(&mut self, table: &JsonClauses<'_>) -> Option<Doc> {
        let mut names = PathNames { table, count: 0 };
        let document = self.json_input(*table.inputs.first()?, &[Type::Jsonb])?;
        let mut doc = doc![
            document,
            ", ",
            self.json_path(table)?,
            " AS ",
            names.name_of(table)
        ];
        if !table.passing.is_empty() {
            doc.push(doc![
                Piece::Line(0),
                "PASSING",
                indented(self.json_variables(table)?)
            ]);
        }
        doc.push(self.json_columns(table, &mut names)?);
        doc.push(words_if(
            matches!(table.on_error, Some(JsonBehavior::Words("ERROR"))),
            " ERROR ON ERROR",
        ));
        Some(doc![
            "JSON_TABLE(",
            indented(vec![doc]),
            Piece::Line(0),
            ")"
        ])
    }

    fn json_columns(
        &mut self,
        path: &JsonClauses<'_>,
        names: &mut PathNames<'_, '_>,
    ) -> Option<Doc> {
        let own = path.columns.iter().filter(|of| of.columns.is_empty());
        let mut items: Vec<Doc> = own
            .map(|column| self.json_column(column))
            .collect::<Option<_>>()?;
        for nested in path.columns.iter().filter(|of| !of.columns.is_empty()) {
            let head = doc![
                "NESTED PATH ",
                self.json_path(nested)?,
                " AS ",
                names.name_of(nested)
            ];
            items.push(doc![head, recurse(|| self.json_columns(nested, names))?]);
        }
        Some(doc![
            Piece::Line(0),
            "COLUMNS (",
            indented(items),
            Piece::Line(0),
            ")"
        ])
    }

    fn json_column(&mut self, column: &JsonClauses<'_>) -> Option<Doc> {
        let name = quoted(column.name.as_ref()?);
        let Some(output) = &column.output else {
            return Some(doc![name, " FOR ORDINALITY"]);
        };
        let (ty, modifier) = self.declared(&output.data_type)?;
        let (kind, words) = match column.is_test {
            true => (JsonKind::Exists, " EXISTS"),
            false if column.is_formatted(ty.base()) => (
                JsonKind::Query,
                words_if(ty.base().is_string(), " FORMAT JSON"),
            ),
            false => (JsonKind::Value, ""),
        };
        let (path, options) = (
            self.json_path(column)?,
            self.json_options(kind, column, (ty, modifier))?,
        );
        Some(doc![
            name,
            " ",
            self.type_name(ty, modifier),
            words,
            " PATH ",
            path,
            options
        ])
    }
}
