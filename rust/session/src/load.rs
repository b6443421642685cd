//! Bulk loads. A member encodes its rows and streams them to the owner, which sorts and writes them.

use std::sync::Arc;

use aurora_engine::{Table, TableRef};
use aurora_page::{KeyBuf, Value, decode_row, wire};
use aurora_runtime::{
    Conversation, Error, Heard, Ingest, LoadOptions, LoadPhase, Loaded, Member, wall_us,
};
use serde::{Deserialize, Serialize};

use crate::backend::Backend;
use crate::call::{AtOwner, Outcome, OwnerCall, catch_up_after_write, owner_calls};

/// A member sends its rows once they have this many bytes.
const BATCH_BYTES: usize = 256 << 10;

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
    batch: Vec<EncodedRow>,
    batch_bytes: usize,
    rows: u64,
    bytes: u64,
}

#[derive(Serialize, Deserialize)]
struct EncodedRow(
    #[serde(with = "wire::bytes")] KeyBuf,
    #[serde(with = "wire::bytes")] Vec<u8>,
);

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
        let call = LoadRows {
            table: TableRef::of(table),
            options,
        };
        Ok(Load(Kind::Forwarded(Box::new(Forwarded {
            member,
            table: table.clone(),
            conversation: member.converse(&(LoadRows::NAME, call), interrupt)?,
            batch: Vec::new(),
            batch_bytes: 0,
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
                engine.number_row(&load.table, row, wall_us())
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
        load.batch_bytes += key.len() + row.len();
        load.batch.push(EncodedRow(key.clone(), row.to_vec()));
        match load.batch_bytes < BATCH_BYTES {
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
        if !load.batch.is_empty() {
            load.send(interrupt)?;
        }
        // An empty batch ends the rows.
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
        self.batch_bytes = 0;
        self.conversation
            .send(&std::mem::take(&mut self.batch), interrupt)
    }
}

owner_calls! {
    Write LoadRows { table: TableRef, options: LoadOptions } -> Loaded = |at| receive_rows(at, &table, options)?;
}

fn receive_rows(at: AtOwner<'_>, table: &TableRef, options: LoadOptions) -> Result<Loaded, Error> {
    let served = at.served.ok_or(Error::Closed)?;
    // The first receive makes the connection end with this call, whatever the member sends meanwhile.
    let mut batch: Vec<EncodedRow> = served.receive()?;
    let table = at
        .cluster
        .run(at.interrupt, |engine| engine.resolve(table))?;
    let mut ingest = at.cluster.ingest(&table, options, at.interrupt)?;
    while !batch.is_empty() {
        for EncodedRow(key, row) in &batch {
            let values = decode_row(&table.schema, row).ok();
            if values
                .and_then(|values| table.key_of(&values).ok())
                .as_ref()
                != Some(key)
            {
                let detail = format!(
                    "a member sent a row that does not fit table {:?}",
                    table.name
                );
                return Err(Error::Corrupt { detail });
            }
            ingest.push(key, row, at.interrupt)?;
        }
        batch = served.receive()?;
    }
    ingest.finish(&|_, rows, bytes| served.report(rows, bytes), at.interrupt)
}
