//! Bulk loads. A member encodes its rows and streams them to the owner, which sorts them and builds the pages.
//! In a distributed cluster the member then sends those to the nodes.

use std::sync::Arc;

use aurora_engine::{Table, TableRef, UnusedNumbers};
use aurora_page::{KeyBuf, Value, ValueRef, encode_key_from, read_row, wire};
use aurora_runtime::{
    Conversation, Courier, Error, Heard, Ingest, LoadOptions, LoadPhase, Loaded, Member, wall_us,
};
use serde::{Deserialize, Serialize};

use crate::backend::Backend;
use crate::call::{AtOwner, Outcome, OwnerCall, catch_up_after_write, owner_calls};

/// A member sends its rows once they have this many bytes. The socket holds several batches, so that both sides can work at once.
const BATCH_BYTES: usize = 48 << 10;

/// A load under way. Its methods are those of [`Ingest`]. Dropping it leaves nothing.
pub struct Load<'b>(Kind<'b>);

enum Kind<'b> {
    Local(Box<Ingest>),
    Forwarded(Box<Forwarded<'b>>),
}

struct Forwarded<'b> {
    member: &'b Member,
    table: Arc<Table>,
    conversation: Conversation,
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
    /// With the end of the rows: the rest of the member's auto-increment range, which the load would make it skip.
    unused: Option<UnusedNumbers>,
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
                return Ok(Load(Kind::Local(Box::new(
                    cluster.ingest(table, options, interrupt)?,
                ))));
            }
            Backend::Member(member) => member,
        };
        member.check_writable()?;
        let courier = member.courier(interrupt)?;
        let call = LoadRows {
            table: TableRef::of(table),
            options: LoadOptions {
                courier: courier.as_ref().map(|it| it.ticket),
                ..options
            },
        };
        Ok(Load(Kind::Forwarded(Box::new(Forwarded {
            member,
            table: table.clone(),
            conversation: member.converse(&(LoadRows::NAME, call), interrupt)?,
            _courier: courier,
            batch: Batch::default(),
            rows: 0,
            bytes: 0,
        }))))
    }
}

#[expect(missing_docs, reason = "`Ingest` documents them")]
impl Load<'_> {
    pub fn rows(&self) -> u64 {
        match &self.0 {
            Kind::Local(ingest) => ingest.rows(),
            Kind::Forwarded(load) => load.rows,
        }
    }

    pub fn bytes(&self) -> u64 {
        match &self.0 {
            Kind::Local(ingest) => ingest.bytes(),
            Kind::Forwarded(load) => load.bytes,
        }
    }

    pub fn number(&self, row: &mut [Value], interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        match &self.0 {
            Kind::Local(ingest) => ingest.number(row, interrupt),
            Kind::Forwarded(load) => (load.member).run(interrupt, |engine| {
                engine.number_row(&load.table, row, wall_us())?;
                Ok(load.table.generate(row)?)
            }),
        }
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
        self,
        tell: &dyn Fn(LoadPhase, u64, u64) -> bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Loaded, Error> {
        let mut load = match self.0 {
            Kind::Local(ingest) => return ingest.finish(tell, interrupt),
            Kind::Forwarded(load) => load,
        };
        if !load.batch.lengths.is_empty() {
            load.send(interrupt)?;
        }
        // An empty batch ends the rows.
        load.batch.unused = load.member.engine().give_up_range(load.table.id);
        load.send(interrupt)?;
        loop {
            match load.conversation.next::<Outcome<Loaded>>(interrupt)? {
                Heard::Progress(rows, bytes)
                    if tell(LoadPhase::Writing, rows, bytes) || interrupt() =>
                {
                    return Err(Error::Interrupted);
                }
                Heard::Progress(..) => {}
                Heard::Done(loaded) => {
                    catch_up_after_write(load.member, interrupt)?;
                    let detail = |refusal| crate::Error::from(refusal).to_string();
                    return loaded.map_err(|refusal| Error::Corrupt {
                        detail: detail(refusal),
                    });
                }
            }
        }
    }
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
    let table = at
        .cluster
        .run(at.interrupt, |engine| engine.resolve(table))?;
    let mut ingest = at.cluster.ingest(&table, options, at.interrupt)?;
    let unfit = || Error::Corrupt {
        detail: format!(
            "a member sent a row that does not fit table {:?}",
            table.name
        ),
    };
    let mut highest = None;
    while !batch.lengths.is_empty() {
        let (mut rest, mut values) = (&batch.bytes[..], Vec::new());
        for length in &batch.lengths {
            let row = rest.split_off(..*length).ok_or_else(unfit)?;
            values.clear();
            for value in read_row(&table.schema, row) {
                values.push(value.map_err(|_| unfit())?);
            }
            if let Some(ValueRef::Int(number)) =
                table.auto.and_then(|auto| values.get(usize::from(auto)))
            {
                highest = highest.max(Some(*number));
            }
            let key = encode_key_from(&table.schema, &values).map_err(|_| unfit())?;
            ingest.push(&key, row, at.interrupt)?;
        }
        batch = served.receive()?;
    }
    // A failure only skips numbers.
    let take_back = |unused: Option<UnusedNumbers>| {
        let _ = unused.map(|unused| at.cluster.take_back_numbers(&unused));
    };
    let own_range = || at.cluster.engine().give_up_range(table.id);
    // The rows have made the owner reserve a range above the member's. They may also have numbers from the member's rest.
    take_back(own_range());
    take_back(batch.unused);
    if let Some(number) = highest {
        (at.cluster).run(at.interrupt, |engine| {
            engine.pass_number(table.id, number, wall_us())
        })?;
    }
    let loaded = ingest.finish(&|_, rows, bytes| served.report(rows, bytes), at.interrupt);
    take_back(own_range());
    loaded
}
