//! Bulk loads. A member encodes its rows and streams them to the owner, which sorts them and builds the pages.
//! In a distributed cluster the member then sends those to the nodes. In the owner's process, the caller's thread does
//! the owner's part too.

use std::sync::Arc;

use aurora_engine::{Numbering, Table, TableRef};
use aurora_page::{KeyBuf, Value, encode_key_from, read_row, wire};
use aurora_runtime::{
    CallEvent, Cluster, Courier, Error, Ingest, LoadOptions, LoadPhase, Loaded, Member, OpenCall,
    OwnCall, wall_us,
};
use serde::{Deserialize, Serialize};

use crate::backend::Backend;
use crate::call::{AtOwner, Outcome, OwnerCall, catch_up_after_write, owner_calls};

/// A member sends its rows once they have this many bytes. The socket holds several batches, so that both sides can
/// work at once.
const BATCH_BYTES: usize = 48 << 10;
/// A load in the owner's process looks for a hand-over after this many rows. Sorting alone would not notice one.
const CHECK_OWNER_ROWS: u64 = 1024;

/// A load under way. Its methods are those of [`Ingest`]. Dropping it leaves nothing.
pub struct Load<'b>(Kind<'b>, Numbering);

enum Kind<'b> {
    Local(Box<Ingest>),
    Own(Box<Own<'b>>),
    Forwarded(Box<Forwarded<'b>>),
}

/// A load of the member in the owner's process.
struct Own<'b> {
    member: &'b Member,
    table: Arc<Table>,
    ingest: Ingest,
    /// It is dropped last, so that a hand-over waits for the clean-up of an aborted load.
    call: OwnCall,
}

struct Forwarded<'b> {
    member: &'b Member,
    table: Arc<Table>,
    conversation: OpenCall,
    _courier: Option<Courier>,
    batch: Batch,
    rows: u64,
    bytes: u64,
}

/// Encoded rows, one after the other. The owner derives their keys.
#[derive(Default, Serialize, Deserialize)]
struct Batch {
    lengths: Vec<usize>,
    #[serde(with = "wire::bytes")]
    bytes: Vec<u8>,
}

impl Backend {
    /// Begins a load.
    pub fn load(
        &self,
        table: &Arc<Table>,
        options: LoadOptions,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Load<'_>, Error> {
        let member = match self {
            Backend::Local(cluster, _) => {
                let ingest = cluster.ingest(table, options, interrupt)?;
                return Ok(Load::new(Kind::Local(Box::new(ingest))));
            }
            Backend::Member(member) => member,
        };
        member.check_writable()?;
        if let Some(call) = member.own_call() {
            let begun = begin_at_owner(call.cluster(), &TableRef::of(table), options, interrupt);
            return Ok(Load::new(Kind::Own(Box::new(Own {
                member,
                table: table.clone(),
                ingest: begun
                    .map_err(|error| unless_lost(&call, error, Error::WriterCrashed))?
                    .1,
                call,
            }))));
        }
        let courier = member.courier(interrupt)?;
        let call = LoadRows {
            table: TableRef::of(table),
            options: LoadOptions {
                courier: courier.as_ref().map(|it| it.ticket),
                ..options
            },
        };
        Ok(Load::new(Kind::Forwarded(Box::new(Forwarded {
            member,
            table: table.clone(),
            conversation: member.open_call(&(LoadRows::NAME, call), interrupt)?,
            _courier: courier,
            batch: Batch::default(),
            rows: 0,
            bytes: 0,
        }))))
    }
}

#[expect(missing_docs, reason = "`Ingest` documents them")]
impl<'b> Load<'b> {
    fn new(kind: Kind<'b>) -> Load<'b> {
        Load(kind, Numbering::default())
    }

    pub fn rows(&self) -> u64 {
        match &self.0 {
            Kind::Local(ingest) => ingest.rows(),
            Kind::Own(load) => load.ingest.rows(),
            Kind::Forwarded(load) => load.rows,
        }
    }

    pub fn bytes(&self) -> u64 {
        match &self.0 {
            Kind::Local(ingest) => ingest.bytes(),
            Kind::Own(load) => load.ingest.bytes(),
            Kind::Forwarded(load) => load.bytes,
        }
    }

    pub fn number(&mut self, row: &mut [Value], interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let (member, table) = match &self.0 {
            Kind::Local(ingest) => return ingest.fill_generated_columns(row, interrupt),
            Kind::Own(load) => (load.member, &load.table),
            Kind::Forwarded(load) => (load.member, &load.table),
        };
        member.run(interrupt, |engine| {
            engine.number_row(table, row, &mut self.1, wall_us())?;
            Ok(table.generate(row)?)
        })
    }

    #[inline]
    pub fn push(
        &mut self,
        key: &KeyBuf,
        row: &[u8],
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        let load = match &mut self.0 {
            Kind::Local(ingest) => return ingest.push(key, row, interrupt),
            Kind::Own(load) => {
                if load.ingest.rows().is_multiple_of(CHECK_OWNER_ROWS) && load.call.has_lost_owner()
                {
                    return Err(Error::WriterCrashed);
                }
                let pushed = load.ingest.push(key, row, interrupt);
                return pushed
                    .map_err(|error| unless_lost(&load.call, error, Error::WriterCrashed));
            }
            Kind::Forwarded(load) => load,
        };
        load.rows += 1;
        load.bytes += (key.len() + row.len()) as u64;
        load.batch.lengths.push(row.len());
        load.batch.bytes.extend_from_slice(row);
        match load.batch.bytes.len() < BATCH_BYTES {
            true => Ok(()),
            false => load.send(interrupt),
        }
    }

    pub fn finish(
        mut self,
        tell: &dyn Fn(LoadPhase, u64, u64) -> bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Loaded, Error> {
        let mut load = match self.0 {
            Kind::Local(ingest) => return ingest.finish(tell, interrupt),
            Kind::Own(load) => return load.finish(tell, interrupt),
            Kind::Forwarded(load) => load,
        };
        if !load.batch.lengths.is_empty() {
            load.send(interrupt)?;
        }
        // A failure only skips numbers.
        let _ = load.member.end_numbering(&mut self.1);
        // An empty batch ends the rows.
        load.send(interrupt)?;
        loop {
            match load.conversation.next::<Outcome<Loaded>>(interrupt)? {
                CallEvent::Progress(rows, bytes)
                    if tell(LoadPhase::Writing, rows, bytes) || interrupt() =>
                {
                    return Err(Error::Interrupted);
                }
                CallEvent::Progress(..) => {}
                CallEvent::Done(loaded) => {
                    catch_up_after_write(load.member, interrupt)?;
                    return loaded.map_err(|refusal| Error::corrupt(crate::Error::from(refusal)));
                }
            }
        }
    }
}

impl Own<'_> {
    fn finish(
        self,
        tell: &dyn Fn(LoadPhase, u64, u64) -> bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Loaded, Error> {
        if self.call.has_lost_owner() {
            return Err(Error::WriterCrashed);
        }
        let tell = |phase, rows, bytes| self.call.has_lost_owner() || tell(phase, rows, bytes);
        let gives_up = || self.call.has_lost_owner() || interrupt();
        let loaded = self.ingest.finish(&tell, &gives_up);
        let loaded = loaded.map_err(|error| unless_lost(&self.call, error, Error::CallUnknown))?;
        drop(self.call);
        catch_up_after_write(self.member, interrupt)?;
        Ok(loaded)
    }
}

/// The error of a call, or `lost` if its owner has left: the member itself is still open then.
#[cold]
fn unless_lost(call: &OwnCall, error: Error, lost: Error) -> Error {
    match call.has_lost_owner() {
        true => lost,
        false => error,
    }
}

/// Begins the owner's part of a member's load.
fn begin_at_owner(
    cluster: &Cluster,
    table: &TableRef,
    options: LoadOptions,
    interrupt: &dyn Fn() -> bool,
) -> Result<(Arc<Table>, Ingest), Error> {
    let table = cluster.run(interrupt, |engine| engine.resolve(table))?;
    let ingest = cluster.ingest(&table, options, interrupt)?;
    Ok((table, ingest))
}

impl Forwarded<'_> {
    fn send(&mut self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let sent = self.conversation.send(&self.batch, interrupt);
        self.batch.lengths.clear();
        self.batch.bytes.clear();
        sent
    }
}

owner_calls! {
    Write LoadRows { table: TableRef, options: LoadOptions } -> Loaded = |at| receive_rows(at, &table, options)?;
}

fn receive_rows(at: AtOwner<'_>, table: &TableRef, options: LoadOptions) -> Result<Loaded, Error> {
    let served = at.served.ok_or(Error::Closed)?;
    // The first receive makes the connection end with this call, whatever the member sends meanwhile.
    let mut batch: Batch = served.receive()?;
    let (table, mut rows) = begin_at_owner(at.cluster, table, options, at.interrupt)?;
    let unfit = || Error::Corrupt {
        detail: format!(
            "a member sent a row that does not fit table {:?}",
            table.name
        ),
    };
    while !batch.lengths.is_empty() {
        let (mut rest, mut values) = (&batch.bytes[..], Vec::new());
        for length in &batch.lengths {
            let row = rest.split_off(..*length).ok_or_else(unfit)?;
            values.clear();
            for value in read_row(&table.schema, row) {
                values.push(value.map_err(|_| unfit())?);
            }
            let key = encode_key_from(&table.schema, &values).map_err(|_| unfit())?;
            rows.push(&key, row, at.interrupt)?;
        }
        batch = served.receive()?;
    }
    let tell = |_, rows, bytes| served.report(rows, bytes);
    rows.finish(&tell, at.interrupt)
}
