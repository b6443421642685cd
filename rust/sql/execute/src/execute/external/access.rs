//! The privileges on objects that have no grants of their own, and the items of access lists.

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_sql_catalog::EVERYONE;
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_syntax::error::undefined_object;
use aurora_sql_syntax::{Privileges, Securable};
use aurora_sql_system::{Directory, Rows, is_system_column, select};

use super::call::{Scalar, Set, flag, integer, oid, text};
use super::object_names::{convert, name_of};
use super::privileges::{asked, has_privilege, has_privilege_with, role_oid, unrecognized};
use crate::execute::env::Env;

/// Each function may have a role before its other parameters, and takes an object's name or its OID.
macro_rules! inquiries {
    ($($name:literal $more:literal $body:expr;)*) => { &[$(
        (concat!($name, "(T, ", $more, ") bool stable for text oid"), $body),
        (concat!($name, "(name, T, ", $more, ") bool stable for text oid"), $body),
        (concat!($name, "(oid, T, ", $more, ") bool stable for text oid"), $body),
    )*] };
}

pub(super) const INQUIRIES: &[(&str, Scalar)] = inquiries! {
    "has_any_column_privilege" "text" |env, a| on_columns(env, a, &|_| true);
    "has_column_privilege" "text, text" on_column;
    "has_column_privilege" "int2, text" on_column;
    "has_function_privilege" "text" |env, a| on_named(env, a, Type::RegProcedure, "execute");
    "has_type_privilege" "text" |env, a| on_named(env, a, Type::RegType, "usage");
    "has_language_privilege" "text" |env, a| on_listed(env, a, ["pg_language", "lanname"], "usage");
    "has_tablespace_privilege" "text" |env, a| on_listed(env, a, ["pg_tablespace", "spcname"], "create");
    "has_server_privilege" "text" |env, a| on_listed(env, a, ["pg_foreign_server", "srvname"], "usage");
    "has_foreign_data_wrapper_privilege" "text" |env, a| on_listed(env, a, ["pg_foreign_data_wrapper", "fdwname"], "usage");
};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("has_parameter_privilege(text, text) bool stable", on_parameter),
    ("has_parameter_privilege(T, text, text) bool stable for name oid", on_parameter),
    ("makeaclitem(oid, oid, text, bool) text stable", make_item),
];

/// The letters and the keywords of the privileges that no stored object has.
const OTHER_PRIVILEGES: [(char, &str); 3] = [('X', "EXECUTE"), ('s', "SET"), ('A', "ALTER SYSTEM")];

pub(super) const SETS: &[(&str, Set)] = &[(
    "aclexplode(text[]) grantor:oid grantee:oid privilege_type:text is_grantable:bool stable",
    explode,
)];

/// A column also has the privileges of its table. `is_meant` gets the id of a column.
fn on_columns(env: &mut Env<'_, '_>, a: &[Datum], is_meant: &dyn Fn(u16) -> bool) -> Result<Datum> {
    for (name, _) in asked(&a[a.len() - 1]) {
        if !Privileges::named(&name).is_some_and(|one| one.intersects(Privileges::ON_COLUMNS)) {
            return Err(unrecognized(&name));
        }
    }
    has_privilege_with(env, Securable::Table, a, &|rights| {
        rights.for_columns(is_meant)
    })
}

fn on_column(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let mut others = a.to_vec();
    let column = others.remove(a.len() - 2);
    let (table, d) = (
        convert(env, &a[a.len() - 3], Type::RegClass)?,
        env.directory()?,
    );
    let Some(table) = d.relation(oid(&table)) else {
        return Ok(Datum::Null);
    };
    let is_own = table.attributes.iter().any(|of| of.name == text(&column));
    match column {
        _ if !is_own && matches!(table.letter(), "r" | "m" | "S") && is_system_column(&column) => {
            on_columns(env, &others, &|_| false)
        }
        Datum::Text(_) if !is_own => Err(no_column_in(&table.name.name, text(&column))),
        Datum::Int(_) if table.attribute(integer(&column) as usize).is_none() => Ok(Datum::Null),
        _ => {
            let name = table
                .attribute(integer(&column) as usize)
                .map_or(text(&column), |of| &of.name);
            let id = d.guarded(table.oid).and_then(|on| on.column_id(name));
            on_columns(env, &others, &|own| Some(own) == id)
        }
    }
}

/// The role that an inquiry is about. Its other two arguments are an object and privileges.
fn asking_role(d: &Directory, a: &[Datum]) -> Result<u32> {
    match a {
        [role, _, _] if text(role) == "public" => Ok(EVERYONE),
        [role, _, _] => role_oid(&d.objects, role),
        _ => Ok(d.settings.identity.current().oid),
    }
}

/// Nothing can be granted on a setting, so only superusers have its privileges.
fn on_parameter(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    for (name, _) in asked(&a[a.len() - 1]) {
        if name != "set" && name != "alter system" {
            return Err(unrecognized(&name));
        }
    }
    let d = env.directory()?;
    Ok(Datum::Bool(d.objects.is_superuser(asking_role(&d, a)?)))
}

/// Whether a role has the one privilege of an object. Everyone has it unless it is CREATE, and the owner may pass it on.
fn holds(env: &mut Env<'_, '_>, a: &[Datum], object: u32, privilege: &str) -> Result<Datum> {
    let d = env.directory()?;
    let role = asking_role(&d, a)?;
    let mut holds = d
        .objects
        .has_privileges_in(role, d.owner(object), d.database());
    for (name, is_option) in asked(&a[a.len() - 1]) {
        if name != privilege {
            return Err(unrecognized(&name));
        }
        holds |= !is_option && privilege != "create";
    }
    Ok(Datum::Bool(holds))
}

fn on_named(env: &mut Env<'_, '_>, a: &[Datum], ty: Type, privilege: &str) -> Result<Datum> {
    let object = oid(&convert(env, &a[a.len() - 2], ty)?);
    let (d, built_in) = (
        env.directory()?,
        super::procedures::find(&Datum::Int(object.into())),
    );
    let of_extension = built_in
        .and_then(|of| of.rights(&d))
        .map(|_| Securable::Function);
    if let Some(kind) = env
        .objects()?
        .get(object)
        .map(|of| of.securable())
        .or(of_extension)
    {
        let mut by_oid = a.to_vec();
        by_oid[a.len() - 2] = Datum::Int(object.into());
        return has_privilege(env, kind, &by_oid);
    }
    match name_of(env, object, ty)? {
        Some(_) if object != 0 => holds(env, a, object, privilege),
        _ => Ok(Datum::Null),
    }
}

fn on_listed(
    env: &mut Env<'_, '_>,
    a: &[Datum],
    [relation, name]: [&str; 2],
    privilege: &str,
) -> Result<Datum> {
    let (object, all) = (
        &a[a.len() - 2],
        select(&*env.directory()?, relation, ["oid", name]),
    );
    let is_name = matches!(object, Datum::Text(_));
    match all.iter().find(|row| row[usize::from(is_name)] == *object) {
        Some([found, _]) => holds(env, a, oid(found), privilege),
        None if is_name => {
            let kind = relation.trim_start_matches("pg_").replace('_', " ");
            undefined_object(&kind, text(object))
        }
        None => Ok(Datum::Null),
    }
}

/// The arguments are a grantee, a grantor, a privilege, and whether it may be passed on.
fn make_item(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let (d, name) = (env.directory()?, text(&a[2]));
    let letter = match OTHER_PRIVILEGES
        .iter()
        .find(|of| of.1.eq_ignore_ascii_case(name))
    {
        Some((letter, _)) => letter.to_string(),
        None => Privileges::named(&name.to_ascii_lowercase())
            .ok_or_else(|| unrecognized(name))?
            .letters(Privileges::NONE),
    };
    let star = if flag(a.get(3)) == Some(true) {
        "*"
    } else {
        ""
    };
    let [grantee, grantor] = [&a[0], &a[1]].map(|role| d.grantee_name(oid(role)));
    Ok(Datum::text(format!("{grantee}={letter}{star}/{grantor}")))
}

/// A row for each privilege in each `grantee=letters/grantor`.
fn explode(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    /// Each of the 14 privileges with a star.
    const LETTERS_MAX: usize = 28;
    let (objects, mut rows) = (env.objects()?, Rows::new());
    let role = |written: &str| -> Result<Datum> {
        let quoted = written
            .strip_prefix('"')
            .and_then(|rest| rest.strip_suffix('"'));
        let oid = match quoted.unwrap_or(written) {
            "" => EVERYONE,
            name => objects.named_role(&name.replace("\"\"", "\""))?.0.oid,
        };
        Ok(Datum::Int(oid.into()))
    };
    let Datum::Array(items) = &a[0] else {
        return Ok(rows);
    };
    for item in items.items().iter().map(text) {
        env.tick()?;
        let invalid = || {
            Error::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("invalid item of an access list: \"{item:.200}\""),
            )
        };
        let mut is_quoted = false;
        let parts = item.splitn(3, |next: char| {
            is_quoted ^= next == '"';
            !is_quoted && matches!(next, '=' | '/')
        });
        let [grantee, letters, grantor] =
            <[&str; 3]>::try_from(Vec::from_iter(parts)).map_err(|_| invalid())?;
        for (at, letter) in letters.char_indices().filter(|of| of.1 != '*') {
            let name = match OTHER_PRIVILEGES.iter().find(|of| of.0 == letter) {
                _ if at >= LETTERS_MAX => return Err(invalid()),
                Some((_, keyword)) => (*keyword).to_owned(),
                None => Privileges::with_letter(letter)
                    .ok_or_else(invalid)?
                    .keywords(),
            };
            let is_grantable = Datum::Bool(letters[at + 1..].starts_with('*'));
            rows.push(vec![
                role(grantor)?,
                role(grantee)?,
                Datum::text(name),
                is_grantable,
            ]);
        }
    }
    Ok(rows)
}
