//! What the catalog says about domains, composite types and ranges.

use aurora_datum::custom::RANGES;
use aurora_datum::{Datum, Domain, DomainCheck, DomainExpr, Modifier, Type};
use aurora_sql_catalog::{Object, domain_not_null, signature_oid};

use super::directory::{Directory, FIRST_VIEW, RelationKind};
use super::handlers::handler;
use super::information_schema::{digits, has_rows, lengths, parts, standard_type_name};
use super::rows::{Declaration, Rows, relation, row};
use super::shown::{Definition, Style};
use super::standard::Viewer;
use super::types::{collation, operator_class};

const FIRST: u32 = FIRST_VIEW + 1200;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(3541, "pg_range",
        "rngtypid:oid rngsubtype:oid rngmultitypid:oid rngcollation:oid rngsubopc:oid rngcanonical:regproc rngsubdiff:regproc",
        |d| RANGES.iter().map(|of| row![
            of.range.ty().oid(), of.element.oid(), of.multirange.ty().oid(), 0, operator_class(None, of.element),
            handler(&format!("{}_canonical", of.range.ty())), handler(&format!("{}_subdiff", of.range.ty())),
        ]).chain(d.own_objects().filter_map(|of| Some((of.oid, of.as_type()?.as_user_range()?))).map(|(oid, of)| row![
            oid, of.element.oid(), of.multirange_oid, collation(of.element), operator_class(None, of.element),
            handler(""), handler(of.difference.as_deref().unwrap_or_default()),
        ])).collect()),
];

/// Those of `information_schema`.
#[rustfmt::skip]
pub(super) const VIEWS: &[Declaration] = &[
    relation(FIRST, "domains",
        "domain_catalog:name domain_schema:name domain_name:name data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
         collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
         interval_precision:int4 domain_default:varchar udt_catalog:name udt_schema:name udt_name:name scope_catalog:name \
         scope_schema:name scope_name:name maximum_cardinality:int4 dtd_identifier:name",
        |d| d.domains().map(|(of, domain)| [
            parts(&of.name), described(d, domain.base, domain.modifier, base_name(domain.base)), row![d.domain_default(domain), "1"],
        ].concat()).collect())
        .filling("domain_catalog domain_schema domain_name udt_catalog udt_schema udt_name data_type character_maximum_length \
            character_octet_length numeric_precision numeric_precision_radix numeric_scale datetime_precision domain_default \
            dtd_identifier"),
    relation(FIRST + 1, "domain_constraints",
        "constraint_catalog:name constraint_schema:name constraint_name:name domain_catalog:name domain_schema:name \
         domain_name:name is_deferrable:varchar initially_deferred:varchar",
        |d| d.domain_checks().map(|(of, check)| (of, check.name.clone())).chain(d.domain_not_nulls().map(|(of, _, name)| (of, name)))
            .map(|(of, name)| [parts(&of.name.sibling(&name)), parts(&of.name), row!["NO", "NO"]].concat()).collect()),
    relation(FIRST + 2, "domain_udt_usage",
        "udt_catalog:name udt_schema:name udt_name:name domain_catalog:name domain_schema:name domain_name:name",
        |d| d.domains().map(|(of, domain)| [type_parts(d, domain.base), parts(&of.name)].concat()).collect()),
    relation(FIRST + 3, "column_domain_usage",
        "domain_catalog:name domain_schema:name domain_name:name table_catalog:name table_schema:name table_name:name \
         column_name:name",
        |d| d.all_attributes().filter(|(of, _, column)| has_rows(of) && column.ty.as_domain().is_some() && Viewer::of(d).owns(column.ty.oid()))
            .map(|(of, _, column)| [parts(&d.type_name(column.ty)), parts(&of.name), row![column.name]].concat()).collect()),
    relation(FIRST + 4, "attributes",
        "udt_catalog:name udt_schema:name udt_name:name attribute_name:name ordinal_position:int4 \
         attribute_default:varchar is_nullable:varchar data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
         collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
         interval_precision:int4 attribute_udt_catalog:name attribute_udt_schema:name attribute_udt_name:name \
         scope_catalog:name scope_schema:name scope_name:name maximum_cardinality:int4 dtd_identifier:name \
         is_derived_reference_attribute:varchar",
        |d| d.all_attributes().filter(|(of, ..)| matches!(of.kind, RelationKind::Composite)).map(|(of, number, field)| [
            parts(&of.name), described(d, field.ty, field.modifier, standard_type_name(field.ty)),
            row![field.name, number, if field.ty.as_domain().is_some_and(|of| of.not_null) { "NO" } else { "YES" }, number.to_string(), "NO"],
        ].concat()).collect())
        .filling("udt_catalog udt_schema udt_name attribute_udt_catalog attribute_udt_schema attribute_udt_name data_type \
            character_maximum_length character_octet_length numeric_precision numeric_precision_radix numeric_scale \
            datetime_precision attribute_name ordinal_position is_nullable dtd_identifier is_derived_reference_attribute"),
    relation(FIRST + 5, "user_defined_types",
        "user_defined_type_catalog:name user_defined_type_schema:name user_defined_type_name:name \
         user_defined_type_category:varchar is_instantiable:varchar is_final:varchar ordering_form:varchar \
         ordering_category:varchar ordering_routine_catalog:name ordering_routine_schema:name ordering_routine_name:name \
         reference_type:varchar data_type:varchar character_maximum_length:int4 character_octet_length:int4 \
         character_set_catalog:name character_set_schema:name character_set_name:name collation_catalog:name \
         collation_schema:name collation_name:name numeric_precision:int4 numeric_precision_radix:int4 numeric_scale:int4 \
         datetime_precision:int4 interval_type:varchar interval_precision:int4 source_dtd_identifier:name \
         ref_dtd_identifier:name",
        |d| d.relations().filter(|of| matches!(of.kind, RelationKind::Composite)).map(|of| [parts(&of.name), row!["STRUCTURED", "YES"]].concat()).collect())
        .filling("user_defined_type_catalog user_defined_type_schema user_defined_type_name user_defined_type_category is_instantiable"),
];

fn type_parts(d: &Directory, ty: Type) -> Vec<Datum> {
    parts(&d.type_name(ty).sibling(ty.name()))
}

/// Unlike that of a column, the array type of a domain has its own name.
fn base_name(ty: Type) -> String {
    match ty.is_defined() || ty.extension().is_some() {
        true => standard_type_name(ty.scalar()),
        false => ty.to_string(),
    }
}

fn described(d: &Directory, ty: Type, modifier: Modifier, name: String) -> Vec<Datum> {
    let ([precision, radix, scale], (length, octets, fraction)) =
        (digits(ty, modifier), lengths(ty, modifier));
    [
        type_parts(d, ty),
        row![name, length, octets, precision, radix, scale, fraction],
    ]
    .concat()
}

/// The rows in `pg_constraint` of the constraints of domains.
#[rustfmt::skip]
pub(super) fn domain_constraints(d: &Directory) -> Rows {
    let entry = |of: &Object, (oid, name, letter): (u32, &str, &str), is_valid: bool, condition: Option<String>| row![
        oid, name, d.schema_oid(&of.name), letter, false, false, true, is_valid, 0, of.oid, 0, 0, 0, " ", " ", " ", true, 0,
        false, false, (), (), (), (), (), (), (), condition,
    ];
    let checks = d.domain_checks()
        .map(|(of, check)| entry(of, (check.oid, &check.name, "c"), check.is_valid, Some(d.domain_condition(of, check, Style::Plain))));
    checks.chain(d.domain_not_nulls().map(|(of, oid, name)| entry(of, (oid, &name, "n"), true, None))).collect()
}

impl Directory {
    fn domains(&self) -> impl Iterator<Item = (&Object, &Domain)> {
        let own = self.own_objects().map(|of| &**of);
        let all = self.standard_domains().iter().chain(own);
        all.filter_map(|of| Some((of, of.as_domain()?)))
    }

    pub(super) fn domain_checks(&self) -> impl Iterator<Item = (&Object, &DomainCheck)> {
        self.domains()
            .flat_map(|(of, domain)| domain.checks.iter().map(move |check| (of, check)))
    }

    /// The domains that refuse null, each with the OID and the name of that constraint.
    pub(super) fn domain_not_nulls(&self) -> impl Iterator<Item = (&Object, u32, String)> {
        self.domains().filter_map(|(of, domain)| {
            let name = domain_not_null(&of.name.name, domain)?;
            Some((of, signature_oid("not null", [of.oid].into_iter()), name))
        })
    }

    /// A check or a default with the present names of its types and sequences.
    pub fn domain_text(&self, expr: &DomainExpr) -> String {
        self.readable(&self.with_type_names(&expr.text, &|written, _| expr.type_named(written)))
    }

    pub(super) fn domain_default(&self, domain: &Domain) -> Option<String> {
        Some(self.shown_value(self.domain_text(domain.default.as_ref()?), domain.base))
    }

    pub(super) fn domain_condition(
        &self,
        of: &Object,
        check: &DomainCheck,
        style: Style,
    ) -> String {
        let base = of.as_domain().map_or(Type::Unknown, |domain| domain.base);
        let text = self.domain_text(&check.condition);
        self.shown_condition(&text, Definition::DomainCheck(base), style)
    }

    /// What follows the name of a domain's constraint in its declaration.
    pub(super) fn domain_check_definition(&self, oid: u32, style: Style) -> Option<String> {
        if self.domain_not_nulls().any(|(_, own, _)| own == oid) {
            return Some("NOT NULL".to_owned());
        }
        let (of, check) = self.domain_checks().find(|(_, check)| check.oid == oid)?;
        let text = self.domain_condition(of, check, style);
        let state = if check.is_valid { "" } else { " NOT VALID" };
        Some(format!("CHECK ({text}){state}"))
    }
}
