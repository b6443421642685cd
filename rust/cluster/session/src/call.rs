//! Calls that only the cluster's owner can run. A member sends them there, and any other process runs them itself.

use aurora_runtime::{CallEvent, Cluster, Member, ServedCall};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::backend::Backend;
use crate::database::Database;
use crate::error::{Error, Result};
use crate::step::{Interruptible, Waiter, block};

/// What a call does to the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Nothing, and a closed cluster in this process still answers it.
    Status,
    /// Nothing, so it goes to the next owner if this one stops.
    Read,
    /// Something that a reader may cause too.
    Act,
    /// Something that only a process that writes may cause.
    Write,
}

/// A request to the owner.
pub trait OwnerCall: Serialize + DeserializeOwned + Send + Sync {
    /// Its result.
    type Reply: Serialize + DeserializeOwned + Send;
    /// Its name on the wire.
    const NAME: &'static str;
    /// What it does to the cluster.
    const EFFECT: Effect;

    /// Runs it in the owner's process.
    fn run(self, at: AtOwner<'_>) -> Result<Self::Reply>;
}

/// What a call runs with. It is also the waiter of the call.
#[derive(Clone, Copy)]
pub struct AtOwner<'a> {
    pub(crate) db: &'a Database,
    pub(crate) cluster: &'a Cluster,
    pub(crate) interrupt: &'a dyn Fn() -> bool,
    /// Set if the caller is a member.
    pub(crate) served: Option<&'a ServedCall<'a>>,
}

impl AtOwner<'_> {
    /// Tells a member how far its call has come. Fails if the member has given it up.
    pub(crate) fn report(&self, done: u64) -> Result<()> {
        match self.served.is_some_and(|served| served.report(done, 0)) {
            true => Err(aurora_runtime::Error::Interrupted.into()),
            false => Ok(()),
        }
    }
}

impl Waiter for AtOwner<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T> {
        Ok(call(self.interrupt)?)
    }

    fn check_interrupt(self) -> Result<()> {
        Interruptible(self.interrupt).check_interrupt()
    }
}

/// An error of this crate on the wire. A member has checked its arguments, so few of them arise at the owner.
#[derive(Serialize, Deserialize)]
pub(crate) enum Refusal {
    UnknownTable(String),
    UnknownIndex(String, String),
    Other(String),
}

/// A call's reply on the wire. The runtime carries its own errors.
pub(crate) type Outcome<T> = Result<T, Refusal>;

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        match refusal {
            Refusal::UnknownTable(table) => Error::UnknownTable { table },
            Refusal::UnknownIndex(table, index) => Error::UnknownIndex { table, index },
            Refusal::Other(message) => Error::Internal(message),
        }
    }
}

/// Decodes a member's call of one kind, runs it, and encodes the reply.
pub(crate) fn serve<C: OwnerCall>(
    served: &ServedCall<'_>,
    request: &[u8],
) -> Result<Vec<u8>, aurora_runtime::Error> {
    let (_, call): (String, C) = served.decode(request)?;
    let at = AtOwner {
        db: &Database::new(served.cluster().clone()),
        cluster: served.cluster(),
        interrupt: &|| served.is_interrupted(),
        served: Some(served),
    };
    let outcome: Outcome<C::Reply> = match call.run(at) {
        Ok(reply) => Ok(reply),
        Err(Error::Cluster(error)) => return Err(error),
        Err(Error::UnknownTable { table }) => Err(Refusal::UnknownTable(table)),
        Err(Error::UnknownIndex { table, index }) => Err(Refusal::UnknownIndex(table, index)),
        Err(other) => Err(Refusal::Other(other.to_string())),
    };
    served.encode(&outcome)
}

impl Database {
    /// Runs a call at the owner. This process has the call's commits when it returns.
    pub fn call<C: OwnerCall>(&self, waiter: impl Waiter, call: C) -> Result<C::Reply> {
        let backend = match C::EFFECT {
            Effect::Status => self.cluster_even_if_closed()?,
            _ => self.cluster()?,
        };
        block(waiter, |interrupt| match backend {
            Backend::Local(cluster, _) => call.run(AtOwner {
                db: self,
                cluster,
                interrupt,
                served: None,
            }),
            Backend::Member(member) => {
                if C::EFFECT == Effect::Write {
                    member.check_writable()?;
                }
                let is_repeatable = matches!(C::EFFECT, Effect::Status | Effect::Read);
                let outcome: Outcome<C::Reply> =
                    member.call(&(C::NAME, call), is_repeatable, interrupt)?;
                if C::EFFECT == Effect::Write {
                    catch_up_after_write(member, interrupt)?;
                }
                Ok(outcome?)
            }
        })
    }

    /// As [`Database::call`] in a member, for a call that writes and reports its progress.
    pub(crate) fn call_reporting<C: OwnerCall>(
        &self,
        waiter: impl Waiter,
        member: &Member,
        call: C,
        mut progress: impl FnMut(u64) -> Result<()>,
    ) -> Result<C::Reply> {
        member.check_writable()?;
        let mut conversation =
            waiter.block(|interrupt| member.open_call(&(C::NAME, call), interrupt))?;
        let outcome = loop {
            let heard = waiter.block(|interrupt| conversation.next::<Outcome<C::Reply>>(interrupt));
            match heard.and_then(|heard| waiter.check_interrupt().map(|()| heard)) {
                Ok(CallEvent::Done(outcome)) => break outcome.map_err(Error::from),
                Ok(CallEvent::Progress(done, _)) => match progress(done) {
                    Ok(()) => {}
                    Err(error) => break Err(error),
                },
                Err(error) => break Err(error),
            }
        };
        waiter.block(|interrupt| {
            // The drop waits until the owner has cleaned up after a call that was given up.
            drop(conversation);
            catch_up_after_write(member, interrupt)
        })?;
        outcome
    }
}

/// The call has succeeded, so only an interrupt is an error here. The next read meets an owner that is unavailable.
pub(crate) fn catch_up_after_write(
    member: &Member,
    interrupt: &dyn Fn() -> bool,
) -> Result<(), aurora_runtime::Error> {
    member.note_write();
    match member.catch_up(interrupt) {
        Err(aurora_runtime::Error::Interrupted) => Err(aurora_runtime::Error::Interrupted),
        _ => Ok(()),
    }
}

/// Defines calls, and a function `service` that serves the one of a name.
macro_rules! owner_calls {
    ($($(#[$doc:meta])* $effect:ident $name:ident { $($field:ident: $type:ty),* $(,)? } -> $reply:ty = |$at:ident| $body:expr;)*) => {
        $(
            $(#[$doc])*
            #[derive(serde::Serialize, serde::Deserialize)]
            #[allow(missing_docs, reason = "the fields are the arguments of the method that it calls")]
            pub struct $name { $(pub $field: $type),* }

            impl $crate::call::OwnerCall for $name {
                type Reply = $reply;
                const NAME: &'static str = stringify!($name);
                const EFFECT: $crate::call::Effect = $crate::call::Effect::$effect;

                fn run(self, $at: $crate::call::AtOwner<'_>) -> $crate::error::Result<$reply> {
                    let $name { $($field),* } = self;
                    Ok($body)
                }
            }
        )*

        pub(crate) fn service(name: &str) -> Option<aurora_runtime::Service> {
            $(if name == stringify!($name) {
                return Some($crate::call::serve::<$name>);
            })*
            None
        }
    };
}
pub(crate) use owner_calls;
