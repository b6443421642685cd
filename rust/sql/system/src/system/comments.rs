//! The comments on all objects.

use aurora_datum::Extension;
use aurora_sql_catalog::subscriptions::PG_SUBSCRIPTION;
use aurora_sql_catalog::{ObjectBody, policies};

use super::collations::PG_COLLATION;
use super::directory::Directory;
use super::extensions::{PG_EXTENSION, PLPGSQL_EXTENSION};
use super::oids::{
    PG_AUTHID, PG_CLASS, PG_CONSTRAINT, PG_DATABASE, PG_NAMESPACE, PG_TRIGGER, PG_TYPE,
};
use super::policies::PG_POLICY;
use super::publications::PG_PUBLICATION;
use super::standard::text_search::{PG_TS_CONFIG, PG_TS_DICT};

/// A comment.
pub struct Described<'d> {
    pub oid: u32,
    /// The OID of the relation that lists the object.
    pub class: u32,
    /// 0 for the object itself.
    pub column: usize,
    pub text: &'d str,
}

/// All comments.
pub fn descriptions(d: &Directory) -> impl Iterator<Item = Described<'_>> {
    let objects = d.objects.non_relations().filter_map(|of| match of.body {
        ObjectBody::Database => Some((of.oid, PG_DATABASE, 0, &of.comment)),
        ObjectBody::Role(_) => Some((of.oid, PG_AUTHID, 0, &of.comment)),
        _ if of.name.database != d.database() => None,
        ObjectBody::Extension => Some((of.oid, PG_EXTENSION, 0, &of.comment)),
        ObjectBody::Collation(_) => Some((of.oid, PG_COLLATION, 0, &of.comment)),
        ObjectBody::SearchConfiguration(_) => Some((of.oid, PG_TS_CONFIG, 0, &of.comment)),
        ObjectBody::SearchDictionary(_) => Some((of.oid, PG_TS_DICT, 0, &of.comment)),
        ObjectBody::Publication(_) => Some((of.oid, PG_PUBLICATION, 0, &of.comment)),
        ObjectBody::Routine(_) => Some((of.oid, d.routine_class(of.oid), 0, &of.comment)),
        ObjectBody::Subscription(_) => Some((of.oid, PG_SUBSCRIPTION, 0, &of.comment)),
        ObjectBody::Schema => Some((of.oid, PG_NAMESPACE, 0, &of.comment)),
        ObjectBody::Enum(_) | ObjectBody::Type(_) => Some((of.oid, PG_TYPE, 0, &of.comment)),
        ObjectBody::View(_) | ObjectBody::Sequence(..) => None,
    });
    let relations = d.relations().map(|of| (of.oid, PG_CLASS, 0, &of.comment));
    let columns = d
        .all_attributes()
        .map(|(of, number, attribute)| (of.oid, PG_CLASS, number, &attribute.comment));
    let constraints = d
        .constraints()
        .map(|of| (of.oid, PG_CONSTRAINT, 0, &of.comment));
    let checks = d
        .domain_checks()
        .map(|(_, of)| (of.oid, PG_CONSTRAINT, 0, &of.comment));
    let not_nulls = (d.domain_not_nulls()).filter_map(|(of, oid, _)| {
        Some((oid, PG_CONSTRAINT, 0, &of.as_domain()?.not_null_comment))
    });
    let all = objects
        .chain(checks)
        .chain(not_nulls)
        .chain(relations)
        .chain(columns)
        .chain(
            d.triggers()
                .map(|(_, of)| (of.oid, PG_TRIGGER, 0, &of.comment)),
        )
        .chain(constraints);
    all.filter_map(|(oid, class, column, text)| {
        Some(Described {
            oid,
            class,
            column,
            text: text.as_deref()?,
        })
    })
    .chain(
        d.relations()
            .filter_map(|of| of.as_table())
            .flat_map(|table| policies::comments(table))
            .map(|(oid, text)| Described {
                oid,
                class: PG_POLICY,
                column: 0,
                text,
            }),
    )
    .chain([Described {
        oid: PLPGSQL_EXTENSION,
        class: PG_EXTENSION,
        column: 0,
        text: Extension::PLPGSQL.comment,
    }])
}
