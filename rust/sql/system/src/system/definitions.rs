//! Objects and their names as SQL text.

use aurora_datum::{EnumType, Modifier, Type, format_type, quoted};
use aurora_engine::{ReferenceAction, Timing};
use aurora_sql_catalog::{FullName, ObjectBody, OwnRange, PG_CATALOG};
use aurora_sql_plan::SortKey;
use aurora_sql_syntax::{
    marked_types, parenthesized, parse_type, type_of, with_function_names, with_object_literals,
    with_relations, with_types, without_type_marks,
};

use super::directory::{Attribute, ConstraintKind, Directory, IndexEntry, IndexPart, Relation};
use super::shown::{Definition, Style};

type FindType<'a> = dyn Fn(&[String], Option<&str>) -> Option<Type> + 'a;

pub(super) fn qualified(name: &FullName) -> String {
    format!("{}.{}", quoted(&name.schema), quoted(&name.name))
}

impl Directory {
    pub fn is_relation_visible(&self, relation: &Relation) -> bool {
        self.is_visible(&relation.name, |name| self.named(name).is_some())
    }

    pub fn is_type_visible(&self, ty: Type) -> bool {
        let is_built_in =
            |name: &FullName| name.schema == PG_CATALOG && Type::named(&name.name).is_some();
        self.is_visible(&self.type_name(ty), |name| {
            self.objects.named_type(name).is_some() || is_built_in(name)
        })
    }

    /// The name of a relation, with its schema unless the search finds it. Without such a relation, the OID.
    pub fn relation_text(&self, oid: u32) -> String {
        match self.relation(oid) {
            Some(relation) if self.is_relation_visible(relation) => quoted(&relation.name.name),
            Some(relation) => qualified(&relation.name),
            None if oid == 0 => "-".to_owned(),
            None => oid.to_string(),
        }
    }

    /// The same for a type.
    pub fn type_text(&self, ty: Type, modifier: Modifier) -> String {
        let lacks_schema = ty.is_defined() && !ty.is_standard_domain() || ty.extension().is_some();
        match lacks_schema && !self.is_type_visible(ty) {
            true => format!(
                "{}.{}",
                quoted(&self.type_name(ty).schema),
                format_type(ty, modifier)
            ),
            false => format_type(ty, modifier),
        }
    }

    /// A stored text, with names in place of OIDs.
    pub fn readable(&self, stored: &str) -> String {
        let stored = &with_object_literals(
            &self.with_extension_names(stored),
            &|value, ty| match (value.parse(), ty) {
                (Ok(oid), _) => self.object_literal(oid, ty),
                (Err(_), Type::RegType) => {
                    let (built_in, _) = type_of(&parse_type(value).ok()?, &|_| Ok(None)).ok()?;
                    Some(built_in.to_string())
                }
                _ => None,
            },
        );
        if !stored.contains("::regclass") {
            return stored.to_owned();
        }
        let named = |text: &str| {
            Ok(text
                .parse()
                .map_or_else(|_| text.to_owned(), |oid| self.relation_text(oid)))
        };
        with_relations(stored, named).unwrap_or_default()
    }

    /// The name of a user's object, as a literal of type `ty` has it.
    fn object_literal(&self, oid: u32, ty: Type) -> Option<String> {
        if ty == Type::RegClass {
            return Some(self.relation_text(oid));
        }
        let object = self.objects.get(oid)?;
        let (own, path) = (&object.name, &self.settings.path);
        let Some(routine) = self.routine(oid) else {
            let found = || {
                self.objects.find_search_object(
                    object.kind(),
                    path,
                    std::slice::from_ref(&own.name),
                )
            };
            return Some(match ty {
                Type::RegCollation => self.collation_text(object.as_collation()?),
                Type::RegConfig | Type::RegDictionary if !found().is_ok_and(|of| of.oid == oid) => {
                    qualified(own)
                }
                _ => (self.type_with(oid)).map_or_else(
                    || quoted(own.last()),
                    |named| self.type_text(named, Modifier::None),
                ),
            });
        };
        let name = match (object.is_operation(), routine.is_visible()) {
            (true, true) => own.name.clone(),
            (true, false) => format!("{}.{}", quoted(&own.schema), own.name),
            (false, true) => quoted(&own.name),
            (false, false) => qualified(own),
        };
        let inputs = routine.routine.inputs().map(|of| routine.type_text(of.ty));
        let inputs = Vec::from_iter(inputs);
        Some(match ty {
            Type::RegOperator if inputs.len() == 1 => format!("{name}(NONE,{})", inputs[0]),
            Type::RegProcedure | Type::RegOperator => format!("{name}({})", inputs.join(",")),
            _ => name,
        })
    }

    /// A stored text whose types have their usual names, as the search finds them. `defined` finds an enum by the name
    /// that is written, or by the literal that is cast to it.
    pub(super) fn with_type_names(&self, stored: &str, defined: &FindType<'_>) -> String {
        let stored = &self.with_constructor_names(stored, &|parts| defined(parts, None));
        with_types(stored, &|data_type, literal| {
            let (ty, modifier) = type_of(data_type, &|parts| Ok(defined(parts, literal))).ok()?;
            Some(self.type_text(ty, modifier))
        })
    }

    /// The same for the calls that construct a range or a multirange, which have the name of its type.
    pub(super) fn with_constructor_names(
        &self,
        stored: &str,
        defined: &dyn Fn(&[String]) -> Option<Type>,
    ) -> String {
        if !stored.contains('(') {
            return stored.to_owned();
        }
        with_function_names(stored, &|parts| {
            let ty = defined(parts).filter(|ty| ty.is_user_range())?;
            Some(self.type_text(ty, Modifier::None))
        })
    }

    /// The default of a column, with the OIDs of sequences.
    pub fn default_text(&self, of: &Attribute) -> Option<String> {
        let text = of.default.as_ref()?;
        if let Some(table) = of.generated_in {
            return Some(parenthesized(&self.member_text(table, text)));
        }
        Some(match of.lacks_type {
            true => format!("{text}::{}", self.type_text(of.ty, Modifier::None)),
            false => OwnRange::of(of.ty).map_or_else(
                || text.clone(),
                |own| own.with_names(text, &|ty| self.type_text(ty, Modifier::None)),
            ),
        })
    }

    /// A stored text whose marked types have the names by which the search finds them.
    pub fn with_marked_types(&self, text: &str) -> String {
        without_type_marks(text, &|oid| {
            Some(self.type_text(self.objects.type_with(oid)?, Modifier::None))
        })
    }

    /// An expression of a table's check or index, with the present names of enums.
    pub fn member_text(&self, table: u32, text: &str) -> String {
        let text = &self.with_extension_names(text);
        let text = &self.with_collation_names(text);
        if !marked_types(text).is_empty() {
            return self.with_marked_types(&self.with_type_names(text, &|_, _| None));
        }
        let Some(table) = self.relation(table).filter(|table| table.has_enums()) else {
            return text.to_owned();
        };
        // Without marks, it can use only the enums of its table's columns. One that was renamed is known by its label.
        self.with_type_names(text, &|parts, literal| {
            let mut enums = table
                .attributes
                .iter()
                .filter_map(|of| of.ty.base().as_enum());
            let is_named = |name: &FullName| {
                let mut pairs = parts.iter().rev().zip([&name.name, &name.schema]);
                pairs.all(|(written, own)| written == own)
            };
            let has_label =
                |of: &&'static EnumType| of.texts().any(|of| Some(of.as_str()) == literal);
            let found = enums
                .clone()
                .find(|&of| is_named(&self.type_name(Type::Enum(of))));
            let other = || {
                self.own_objects()
                    .filter(|of| matches!(of.body, ObjectBody::Type(_)))
                    .find(|of| is_named(&of.name))?
                    .as_type()
            };
            found
                .map(Type::Enum)
                .or_else(other)
                .or_else(|| enums.find(has_label).map(Type::Enum))
        })
    }

    /// The condition of a table's check or index.
    pub(super) fn member_condition(&self, table: u32, text: &str, style: Style) -> String {
        let of = Definition::Expressions(self.relation(table));
        self.shown_condition(&self.member_text(table, text), of, style)
    }

    /// The statement that creates the rule of a view.
    pub fn rule_definition(&self, view: &Relation, style: Style) -> Option<String> {
        let name = match style {
            Style::Plain => qualified(&view.name),
            _ => self.relation_text(view.oid),
        };
        let query = self.view_definition(view, style)?;
        Some(format!(
            "CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {name} DO INSTEAD {query}"
        ))
    }

    /// The name of the sequence that a column owns.
    pub fn serial_sequence(&self, table: u32, column: usize) -> Option<String> {
        self.around(table)
            .counters()
            .find(|(_, counter)| counter.owner == Some((table, column)))
            .map(|(relation, _)| qualified(&relation.name))
    }

    pub(super) fn column_list(&self, table: u32, numbers: &[usize]) -> String {
        let names: Vec<String> = numbers
            .iter()
            .filter_map(|number| Some(quoted(&self.attribute(table, *number)?.name)))
            .collect();
        names.join(", ")
    }
}

/// The letter of an action in `pg_constraint`, and its words.
pub(super) fn action_names(action: ReferenceAction) -> (&'static str, &'static str) {
    match action {
        ReferenceAction::NoAction => ("a", "NO ACTION"),
        ReferenceAction::Restrict => ("r", "RESTRICT"),
        ReferenceAction::Cascade => ("c", "CASCADE"),
        ReferenceAction::SetNull => ("n", "SET NULL"),
        ReferenceAction::SetDefault => ("d", "SET DEFAULT"),
    }
}

/// INCLUDE and NULLS NOT DISTINCT, if an index has them.
fn index_clauses(directory: &Directory, index: &IndexEntry) -> [String; 2] {
    let included = directory.column_list(index.table, &index.included);
    [
        (!included.is_empty()).then(|| format!(" INCLUDE ({included})")),
        index.nulls_equal.then(|| " NULLS NOT DISTINCT".to_owned()),
    ]
    .map(Option::unwrap_or_default)
}

/// What follows the name of a constraint in its declaration.
pub fn constraint_definition(directory: &Directory, oid: u32, style: Style) -> Option<String> {
    let Some(of) = directory.constraints_near(oid).find(|of| of.oid == oid) else {
        return directory.domain_check_definition(oid, style);
    };
    let columns = directory.column_list(of.table, &of.columns);
    let [included, nulls] = match directory.index(of.index) {
        Some(index) => index_clauses(directory, index),
        None => Default::default(),
    };
    let text = match &of.kind {
        ConstraintKind::PrimaryKey => format!("PRIMARY KEY ({columns}){included}"),
        ConstraintKind::NotNull => format!("NOT NULL {columns}"),
        ConstraintKind::Trigger => "TRIGGER".to_owned(),
        ConstraintKind::Unique => format!("UNIQUE{nulls} ({columns}){included}"),
        ConstraintKind::Exclusion => {
            let index = directory.index(of.index)?;
            let parts = index
                .parts
                .iter()
                .zip(&index.operators)
                .map(|(part, operator)| {
                    format!(
                        "{} WITH {operator}",
                        part_definition(directory, index, part, style)
                    )
                });
            let condition = index.condition.as_ref().map(|text| {
                format!(
                    " WHERE ({})",
                    directory.member_condition(of.table, text, style)
                )
            });
            format!(
                "EXCLUDE USING {} ({}){included}{}{}",
                index.method,
                Vec::from_iter(parts).join(", "),
                directory.parameter_clause(of.index),
                condition.unwrap_or_default()
            )
        }
        ConstraintKind::Check(text) => {
            let text = directory.member_condition(of.table, text, style);
            format!("CHECK ({text})")
        }
        ConstraintKind::ForeignKey(key) => {
            let parent = directory.referred(of)?;
            let action = |event: &str, action| match action {
                ReferenceAction::NoAction => String::new(),
                _ => format!(" ON {event} {}", action_names(action).1),
            };
            let (name, referred) = (
                directory.relation_text(parent.table),
                directory.column_list(parent.table, &parent.columns),
            );
            let sets = match &of.state.delete_sets[..] {
                [] => String::new(),
                numbers => format!(" ({})", directory.column_list(of.table, numbers)),
            };
            format!(
                "FOREIGN KEY ({columns}) REFERENCES {name}({referred}){}{}{}{sets}",
                if of.state.is_full { " MATCH FULL" } else { "" },
                action("UPDATE", key.on_update),
                action("DELETE", key.on_delete)
            )
        }
    };
    let clauses = [
        (of.state.is_no_inherit, " NO INHERIT"),
        (of.timing != Timing::Immediate, " DEFERRABLE"),
        (of.timing == Timing::Deferred, " INITIALLY DEFERRED"),
        (of.state.is_not_enforced, " NOT ENFORCED"),
        (
            of.state.is_not_valid && !of.state.is_not_enforced,
            " NOT VALID",
        ),
    ];
    Some(
        text + &String::from_iter(
            clauses
                .into_iter()
                .filter_map(|(is_present, clause)| is_present.then_some(clause)),
        ),
    )
}

fn part_text(directory: &Directory, table: u32, part: &IndexPart, style: Style) -> String {
    if part.column > 0 {
        return part.text.clone();
    }
    directory.shown_key(&directory.member_text(table, &part.text), table, style)
}

/// A part with its collation, its class and its order.
fn part_definition(
    directory: &Directory,
    index: &IndexEntry,
    part: &IndexPart,
    style: Style,
) -> String {
    let order = SortKey::order_words(part.descending, part.nulls_first);
    format!(
        "{}{}{}{order}",
        part_text(directory, index.table, part, style),
        part.collation
            .map(|of| format!(" COLLATE {}", directory.collation_text(of)))
            .unwrap_or_default(),
        part.class
            .as_ref()
            .map(|class| format!(" {}", directory.class_text(&index.method, class)))
            .unwrap_or_default()
    )
}

/// The statement that creates an index, or the text of one part, counted from 1.
pub fn index_definition(
    directory: &Directory,
    oid: u32,
    part: usize,
    style: Style,
) -> Option<String> {
    let relation = directory.relation(oid)?;
    let (name, index) = (&relation.name, relation.as_index()?);
    let text_of = |part: &IndexPart| part_text(directory, index.table, part, style);
    if part > 0 {
        let included = index
            .included
            .iter()
            .map(|number| directory.column_list(index.table, &[*number]));
        return Some(
            index
                .parts
                .iter()
                .map(text_of)
                .chain(included)
                .nth(part - 1)
                .unwrap_or_default(),
        );
    }
    let whole = |part: &IndexPart| part_definition(directory, index, part, style);
    let table = if style == Style::Pretty {
        directory.relation_text(index.table)
    } else {
        qualified(&directory.relation(index.table)?.name)
    };
    let condition = index.condition.as_ref().map(|text| {
        let text = directory.member_condition(index.table, text, style);
        format!(" WHERE {text}")
    });
    let only = only_word(directory, relation);
    let (method, clauses) = (
        &index.method,
        index_clauses(directory, index).concat() + &directory.parameter_clause(oid),
    );
    Some(format!(
        "CREATE {}INDEX {} ON {only}{table} USING {method} ({}){clauses}{}",
        if index.is_unique { "UNIQUE " } else { "" },
        quoted(&name.name),
        index.parts.iter().map(whole).collect::<Vec<_>>().join(", "),
        condition.unwrap_or_default()
    ))
}

/// What follows the table's name in the statement that creates an index.
pub fn index_body(directory: &Directory, oid: u32) -> Option<String> {
    let relation = directory.relation(oid)?;
    let (name, index) = (&relation.name, relation.as_index()?);
    let head = format!(
        "INDEX {} ON {}{}",
        quoted(&name.name),
        only_word(directory, relation),
        qualified(&directory.relation(index.table)?.name)
    );
    Some(
        index_definition(directory, oid, 0, Style::Written)?
            .split_once(&head)?
            .1
            .to_owned(),
    )
}

/// The definition of a partitioned table's index leaves out its partitions, whose indexes have their own.
fn only_word(directory: &Directory, index: &Relation) -> &'static str {
    if directory.is_partitioned(index) {
        "ONLY "
    } else {
        ""
    }
}
