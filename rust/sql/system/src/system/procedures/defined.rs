//! The routines of users as the catalog shows them.

use aurora_datum::{Datum, Declared, Modifier, Type, Volatility, quoted};
use aurora_sql_catalog::routines::BodyForm;
use aurora_sql_catalog::{
    FullName, Language, Object, PG_CATALOG, Parameter, ParameterMode, Routine, RoutineKind,
};
use aurora_sql_syntax::overloads::with_operation_schemas;
use aurora_sql_syntax::routines::with_routine_names;
use aurora_sql_syntax::{ObjectKind, split_names, statements};

use super::list;
use crate::system::definitions::qualified;
use crate::system::directory::{Directory, with_usual_types};
use crate::system::extensions::{PG_PROC, PLPGSQL_LANGUAGE};
use crate::system::handlers::handler;
use crate::system::oids::{INTERNAL_LANGUAGE, PG_CAST, PG_OPERATOR};
use crate::system::rows::row;
use crate::system::shown::{Definition, Style};
use crate::system::stored_text::StoredText;

pub(in crate::system) const SQL_LANGUAGE: u32 = 14;
const DEFAULT_COST: f32 = 100.0;
const DEFAULT_ROWS: f32 = 1000.0;

#[derive(Clone, Copy)]
pub struct Defined<'d> {
    pub d: &'d Directory,
    pub object: &'d Object,
    pub routine: &'d Routine,
}

impl Directory {
    pub fn routine(&self, oid: u32) -> Option<Defined<'_>> {
        let object = self
            .objects
            .get(oid)
            .filter(|of| of.name.database == self.database())?;
        Some(Defined {
            d: self,
            object,
            routine: object.as_routine()?,
        })
    }

    pub fn routines(&self) -> impl Iterator<Item = Defined<'_>> {
        self.objects
            .of_kind(ObjectKind::Function)
            .filter(|of| !of.is_operation())
            .filter_map(|of| self.routine(of.oid))
    }

    /// The operators or the casts of users.
    pub fn operations(&self, kind: RoutineKind) -> impl Iterator<Item = Defined<'_>> {
        self.objects
            .operations()
            .filter_map(|of| self.routine(of.oid))
            .filter(move |of| of.routine.kind == kind)
    }

    /// The OID of the catalog's relation that lists a routine.
    pub(in crate::system) fn routine_class(&self, oid: u32) -> u32 {
        match self.routine(oid).map(|of| of.routine.kind) {
            Some(RoutineKind::Operator) => PG_OPERATOR,
            Some(RoutineKind::Cast) => PG_CAST,
            _ => PG_PROC,
        }
    }

    /// A stored text whose marked calls have the names by which the search finds them.
    pub(in crate::system) fn with_present_routines(&self, text: &str) -> String {
        let text = &with_operation_schemas(text, &|oid| {
            self.routine(oid)
                .filter(|of| !of.is_visible())
                .map(|of| quoted(&of.object.name.schema))
        });
        with_routine_names(text, &|oid, _| Some(self.routine(oid)?.name()))
    }
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Its letter in `proargmodes`, and its keyword.
fn spelled(mode: ParameterMode) -> (&'static str, &'static str) {
    match mode {
        ParameterMode::In => ("i", "IN"),
        ParameterMode::Out => ("o", "OUT"),
        ParameterMode::InOut => ("b", "INOUT"),
        ParameterMode::Variadic => ("v", "VARIADIC"),
        ParameterMode::Table => ("t", ""),
    }
}

impl Defined<'_> {
    /// Whether the search finds it by its short name.
    pub fn is_visible(&self) -> bool {
        let identity = self.routine.identity();
        let is_hidden_by = |name: &FullName| match name.schema == PG_CATALOG {
            true => aurora_datum::overloads(&name.name)
                .iter()
                .filter(|of| of.extension.is_none())
                .flat_map(|of| of.parameter_lists())
                .any(|list| list.iter().map(|ty| &ty.0).eq(&identity)),
            false => self
                .d
                .objects
                .routines_at(name)
                .iter()
                .filter_map(|of| of.as_routine())
                .any(|of| of.identity() == identity),
        };
        !self.object.name.is_temporary() && self.d.is_visible(&self.object.name, is_hidden_by)
    }

    /// Its name, with its schema unless the search finds it.
    pub fn name(&self) -> String {
        if self.is_visible() {
            quoted(&self.object.name.name)
        } else {
            qualified(&self.object.name)
        }
    }

    /// The OID and the name of its language.
    pub fn language(&self) -> (u32, &'static str) {
        match self.routine.language {
            Language::Sql => (SQL_LANGUAGE, "sql"),
            Language::PlPgSql => (PLPGSQL_LANGUAGE, "plpgsql"),
            Language::MySql => (INTERNAL_LANGUAGE, "mysql"),
            Language::Internal | Language::Host => (INTERNAL_LANGUAGE, "internal"),
        }
    }

    /// The OID of a type in `pg_type`.
    pub fn type_oid(&self, declared: Declared) -> u32 {
        let element = declared
            .exact()
            .and_then(Type::element)
            .filter(|of| of.is_row_type());
        element
            .and_then(|of| self.d.row_type(of.oid()))
            .map_or(declared.oid(), |(_, array)| array)
    }

    /// The types of an operator's operands, or a cast's source and target. A prefix operator has 0 on the left.
    pub fn operands(&self) -> [u32; 2] {
        self.routine
            .inputs()
            .fold([0; 2], |[_, last], of| [last, self.type_oid(of.ty)])
    }

    pub(in crate::system) fn type_text(&self, declared: Declared) -> String {
        match declared.exact() {
            Some(ty) if ty.is_row_type() && self.d.relation(ty.scalar().oid()).is_some() => {
                self.d.relation_text(ty.scalar().oid()) + ty.element().map_or("", |_| "[]")
            }
            Some(ty) if ty.is_defined() || ty.extension().is_some() => self
                .d
                .type_text(self.d.type_with(ty.oid()).unwrap_or(ty), Modifier::None),
            _ => declared.described().1,
        }
    }

    pub fn default_text(&self, of: &Parameter) -> Option<String> {
        let text = self.d.readable(&with_usual_types(of.default.as_ref()?));
        let ty = of
            .ty
            .exact()
            .map(|ty| self.d.type_with(ty.oid()).unwrap_or(ty));
        Some(self.d.shown_value(text, ty.unwrap_or(Type::Unknown)))
    }

    fn parameter_text(&self, of: &Parameter, with_default: bool) -> String {
        let has_mode = of.mode != ParameterMode::Table
            && (of.mode != ParameterMode::In || self.routine.kind == RoutineKind::Procedure);
        let words = [
            has_mode.then(|| spelled(of.mode).1.to_owned()),
            (!of.name.is_empty()).then(|| quoted(&of.name)),
            Some(self.type_text(of.ty)),
            self.default_text(of)
                .filter(|_| with_default)
                .map(|text| format!("DEFAULT {}", self.d.with_session_constants(&text))),
        ];
        Vec::from_iter(words.into_iter().flatten()).join(" ")
    }

    fn list_text(&self, is_table: bool, with_defaults: bool) -> String {
        let listed = self
            .routine
            .parameters
            .iter()
            .filter(|of| (of.mode == ParameterMode::Table) == is_table);
        Vec::from_iter(listed.map(|of| self.parameter_text(of, with_defaults))).join(", ")
    }

    pub fn arguments_text(&self, with_defaults: bool) -> String {
        self.list_text(false, with_defaults)
    }

    pub fn result_text(&self) -> Option<String> {
        let (columns, ty) = (
            self.list_text(true, false),
            self.type_text(self.routine.result),
        );
        match self.routine.kind {
            RoutineKind::Procedure => None,
            _ if !columns.is_empty() => Some(format!("TABLE({columns})")),
            _ if self.routine.returns_set => Some(format!("SETOF {ty}")),
            _ => Some(ty),
        }
    }

    /// Its body if that is quoted, and otherwise the empty text.
    pub fn quoted_body(&self) -> &str {
        if self.routine.form == BodyForm::Quoted {
            &self.routine.source
        } else {
            ""
        }
    }

    pub fn unquoted_body(&self) -> Option<String> {
        let shown = |text: &str| {
            let stored = StoredText::Statement(self.object, text.trim().trim_end_matches(';'));
            let text = self.d.with_present_relations(stored);
            let text = self.d.with_present_objects(stored.uses(), text);
            let of = Definition::Statement(self.object);
            let printed = self.d.printed(&text, of, Style::Plain);
            self.d
                .with_session_constants(&printed.unwrap_or_else(|| format!(" {text}")))
        };
        let source = (self.routine.form != BodyForm::Quoted).then_some(&self.routine.source)?;
        if self.routine.form == BodyForm::Return {
            return Some(shown(source).trim_start().replacen("SELECT", "RETURN", 1));
        }
        let lines = statements(source).map(|text| format!("{};\n", shown(text)));
        Some(format!("BEGIN ATOMIC\n{}END", String::from_iter(lines)))
    }

    /// The options that differ from the defaults.
    fn options_text(&self) -> String {
        let of = self.routine;
        let flags = [
            (of.volatility == Volatility::Immutable, "IMMUTABLE"),
            (of.volatility == Volatility::Stable, "STABLE"),
            (of.parallel == 's', "PARALLEL SAFE"),
            (of.parallel == 'r', "PARALLEL RESTRICTED"),
            (of.is_strict, "STRICT"),
            (of.is_security_definer, "SECURITY DEFINER"),
            (of.is_leakproof, "LEAKPROOF"),
        ];
        let mut words = Vec::from_iter(
            flags
                .iter()
                .filter(|flag| flag.0)
                .map(|flag| flag.1.to_owned()),
        );
        words.extend(
            of.cost
                .filter(|cost| *cost != DEFAULT_COST)
                .map(|cost| format!("COST {cost}")),
        );
        words.extend(
            of.rows
                .filter(|rows| *rows != DEFAULT_ROWS)
                .map(|rows| format!("ROWS {rows}")),
        );
        words.join(" ")
    }

    /// The statement that creates it.
    pub fn definition(&self) -> String {
        let kind = self.routine.kind.to_string();
        let mut lines = vec![format!(
            "CREATE OR REPLACE {} {}({})",
            kind.to_ascii_uppercase(),
            qualified(&self.object.name),
            self.arguments_text(true)
        )];
        lines.extend(self.result_text().map(|text| format!("RETURNS {text}")));
        lines.push(format!("LANGUAGE {}", self.language().1));
        lines.extend(Some(self.options_text()).filter(|text| !text.is_empty()));
        for (name, value) in &self.routine.settings {
            let items = match name.as_str() {
                "search_path" => split_names(value, ',')
                    .filter(|items| !items.is_empty())
                    .unwrap_or_else(|| vec![String::new()]),
                _ => vec![value.clone()],
            };
            lines.push(format!(
                "SET {} TO {}",
                quoted(name),
                Vec::from_iter(items.iter().map(|item| literal(item))).join(", ")
            ));
        }
        let (mut tag, source) = (format!("${kind}"), self.quoted_body());
        while source.contains(&tag) {
            tag.push('x');
        }
        let body = self
            .unquoted_body()
            .unwrap_or_else(|| format!("AS {tag}${source}{tag}$"));
        format!("{}\n{body}\n", lines.join("\n "))
    }

    /// Its row in `pg_proc`.
    #[rustfmt::skip]
    pub fn row(&self) -> Vec<Datum> {
        let (Defined { d, object, routine: of }, all) = (self, || self.routine.parameters.iter());
        let kind = match of.kind { RoutineKind::Procedure => "p", RoutineKind::Aggregate => "a", _ => "f" };
        let volatility = match of.volatility { Volatility::Immutable => "i", Volatility::Stable => "s", Volatility::Volatile => "v" };
        let repeated = all().find(|of| of.mode == ParameterMode::Variadic).and_then(|of| of.ty.element()).map_or(0, Declared::oid);
        let defaults = Vec::from_iter(all().filter_map(|of| self.default_text(of)));
        let has_modes = all().any(|of| of.mode != ParameterMode::In);
        row![
            object.oid, object.name.name, d.schema_oid(&object.name), object.rights.owner, self.language().0,
            of.cost.unwrap_or(if kind == "a" { 1.0 } else { DEFAULT_COST }), of.rows.unwrap_or(if of.returns_set { DEFAULT_ROWS } else { 0.0 }),
            repeated, handler(""), kind, of.is_security_definer, of.is_leakproof, of.is_strict, of.returns_set, volatility,
            of.parallel.to_string(), of.inputs().count(), defaults.len(), self.type_oid(of.result),
            Datum::vector(Type::OidVector, of.inputs().map(|of| i64::from(self.type_oid(of.ty)))),
            list(has_modes, all().map(|of| self.type_oid(of.ty))), list(has_modes, all().map(|of| spelled(of.mode).0)),
            list(all().any(|of| !of.name.is_empty()), all().map(|of| &of.name)), (!defaults.is_empty()).then(|| defaults.join(", ")), (),
            self.quoted_body(), (), self.unquoted_body(),
            list(!of.settings.is_empty(), of.settings.iter().map(|(name, value)| format!("{name}={value}"))), d.acl(object.oid),
        ]
    }
}
