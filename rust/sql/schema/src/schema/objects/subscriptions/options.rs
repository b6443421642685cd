//! The options of the statements on a subscription.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::subscriptions::{Streaming, Subscription};
use aurora_sql_execute::logical::flag_value;
use aurora_sql_syntax::SubscriptionOptions;
use aurora_sql_syntax::error::{fail, syntax_error};

/// Those that a subscription keeps.
pub(super) const STORED: &str = "slot_name binary streaming synchronous_commit two_phase disable_on_error \
    password_required run_as_owner origin failover";

#[derive(Clone, Copy)]
pub(super) struct Options<'s>(&'s SubscriptionOptions);

impl<'s> Options<'s> {
    /// Refuses an option that is in none of the lists of names.
    pub fn among(given: &'s SubscriptionOptions, lists: &[&str]) -> Result<Options<'s>> {
        let is_known = |name: &str| {
            lists
                .iter()
                .flat_map(|of| of.split(' '))
                .any(|of| of == name)
        };
        match given.iter().find(|(name, _)| !is_known(name)) {
            Some((name, _)) => {
                syntax_error(format!("unrecognized subscription parameter: \"{name}\""))
            }
            None => Ok(Options(given)),
        }
    }

    pub fn text(self, name: &str) -> Result<Option<&'s str>> {
        match self.0.iter().find(|of| of.0 == name) {
            Some((_, None)) => syntax_error(format!("{name} requires a parameter")),
            found => Ok(found.and_then(|of| of.1.as_deref())),
        }
    }

    pub fn flag(self, name: &str) -> Result<Option<bool>> {
        let Some((_, value)) = self.0.iter().find(|of| of.0 == name) else {
            return Ok(None);
        };
        match flag_value(value.as_deref()) {
            None => syntax_error(format!("{name} requires a Boolean value")),
            flag => Ok(flag),
        }
    }

    /// A flag that is on by default, unless the `other` option rules that out.
    pub fn flag_unless(self, name: &str, other: Option<&str>) -> Result<bool> {
        match (self.flag(name)?, other) {
            (Some(true), Some(other)) => syntax_error(format!(
                "{other} and {name} = true are mutually exclusive options"
            )),
            (flag, other) => Ok(flag.unwrap_or(other.is_none())),
        }
    }

    /// Sets those that are [`STORED`].
    pub fn apply(self, to: &mut Subscription) -> Result<()> {
        if self.flag("two_phase")? == Some(true) {
            return Err(
                Error::unsupported("a subscription with two_phase").with_hint(
                    "leave it out, so that a prepared transaction arrives when it commits",
                ),
            );
        }
        for (name, flag) in [
            ("binary", &mut to.binary),
            ("disable_on_error", &mut to.disable_on_error),
            ("password_required", &mut to.password_required),
            ("run_as_owner", &mut to.run_as_owner),
            ("failover", &mut to.failover),
        ] {
            *flag = self.flag(name)?.unwrap_or(*flag);
        }
        if let Some(name) = self.text("slot_name")? {
            to.slot = (name != "none").then(|| name.to_owned());
        }
        to.streaming = match self.flag("streaming") {
            Ok(None) => to.streaming,
            Ok(Some(true)) => Streaming::On,
            Ok(Some(false)) => Streaming::Off,
            Err(_) => match self.text("streaming")? {
                Some(text) if text.eq_ignore_ascii_case("parallel") => Streaming::Parallel,
                _ => return syntax_error("streaming requires a Boolean value or \"parallel\""),
            },
        };
        if let Some(text) = self.text("synchronous_commit")? {
            let levels = ["local", "remote_write", "remote_apply"];
            if flag_value(Some(text)).is_none()
                && !levels.iter().any(|of| of.eq_ignore_ascii_case(text))
            {
                let message =
                    format!("invalid value for parameter \"synchronous_commit\": \"{text}\"");
                return fail(SqlState::INVALID_PARAMETER_VALUE, message);
            }
            text.clone_into(&mut to.synchronous_commit);
        }
        to.skips_origins = match self.text("origin")?.map(str::to_ascii_lowercase).as_deref() {
            None => to.skips_origins,
            Some("none") => true,
            Some("any") => false,
            Some(other) => {
                let message = format!("unrecognized origin value: \"{other}\"");
                return fail(SqlState::INVALID_PARAMETER_VALUE, message);
            }
        };
        Ok(())
    }
}
