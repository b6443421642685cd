//! A server that only answers pgbench's default script: an estimate of what any server could reach.
//!
//! It parses nothing and keeps no rows. Each `END` goes through the bare group commit of the probe.
//! `benches/budget.py` compiles it with rustc. Its arguments are the log's path and the scale, and it prints its port.

#[expect(dead_code, reason = "only the probe counts syncs")]
#[path = "probe/src/group.rs"]
mod group;
#[path = "probe/src/stripes.rs"]
mod stripes;

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use group::GroupCommit;
use stripes::Stripes;

/// About the redo of one transaction: three changed balances and a new row.
const REDO_BYTES: usize = 200;
const LOG_BYTES: u64 = 64 << 20;
/// The blocks of a write, one for each zone. The product writes twice as many, to three files.
const COPIES: usize = 3;
const BLOCK_BYTES: usize = 4096;
const TLS_REQUEST_BYTES: usize = 8;

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

/// The end of the answer to a statement, with the status of the transaction.
fn done(tag: &str, status: u8) -> Vec<u8> {
    let tag = [tag.as_bytes(), b"\0"].concat();
    [message(b'C', &tag), message(b'Z', &[status])].concat()
}

/// The answer to a query for one integer.
fn number(digits: &str, status: u8) -> Vec<u8> {
    let column = b"\0\x01n\0\0\0\0\0\0\0\0\0\0\x17\0\x04\xff\xff\xff\xff\0\0";
    let length = (digits.len() as u32).to_be_bytes();
    let row = [&[0, 1][..], &length, digits.as_bytes()].concat();
    let end = done("SELECT 1", status);
    [message(b'T', column), message(b'D', &row), end].concat()
}

/// Each answer, with the beginning of its statement. The last is a refusal of all others.
fn answers(scale: &str) -> Vec<(&'static str, Vec<u8>)> {
    let refusal = message(b'E', b"SERROR\0C0A000\0Monly pgbench's script is known\0\0");
    vec![
        ("UPDATE", done("UPDATE 1", b'T')),
        ("BEGIN", done("BEGIN", b'T')),
        ("SELECT", number("0", b'T')),
        ("INSERT", done("INSERT 0 1", b'T')),
        ("select count", number(scale, b'I')),
        ("", [refusal, message(b'Z', b"I")].concat()),
    ]
}

/// pgbench waits for each answer, and its messages are short, so one read is one message.
fn converse(
    stream: TcpStream,
    answers: &[(&str, Vec<u8>)],
    commits: &Sender<Arc<TcpStream>>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (shared, mut buffer) = (Arc::new(stream), [0; 2048]);
    let mut stream = &*shared;
    while stream.read(&mut buffer)? == TLS_REQUEST_BYTES {
        stream.write_all(b"N")?;
    }
    let version = message(b'S', b"server_version\x0018.0\0");
    stream.write_all(&[message(b'R', &[0; 4]), version, message(b'Z', b"I")].concat())?;
    loop {
        let count = stream.read(&mut buffer)?;
        let [b'Q', _, _, _, _, text @ ..] = &buffer[..count] else {
            return Ok(());
        };
        if text.starts_with(b"END") {
            commits.send(shared.clone()).map_err(io::Error::other)?;
        } else if let Some((_, answer)) =
            answers.iter().find(|of| text.starts_with(of.0.as_bytes()))
        {
            stream.write_all(answer)?;
        }
    }
}

/// Writes the commits that wait together, and answers them.
fn commit(log: &GroupCommit, commits: &Receiver<Arc<TcpStream>>) -> io::Result<()> {
    let answer = done("COMMIT", b'I');
    while let Ok(first) = commits.recv() {
        let group: Vec<_> = [first].into_iter().chain(commits.try_iter()).collect();
        log.commit(&vec![1; REDO_BYTES * group.len()])?;
        for stream in group {
            // A client that has left needs no answer.
            let _ = (&*stream).write_all(&answer);
        }
    }
    Ok(())
}

fn main() -> io::Result<()> {
    let [_, path, scale] = &Vec::from_iter(std::env::args())[..] else {
        return Err(io::Error::other("give the path of the log, and the scale"));
    };
    let stripes = Stripes::create(path.as_ref(), LOG_BYTES, COPIES, BLOCK_BYTES)?;
    let (answers, (sender, receiver)) = (Arc::new(answers(scale)), channel());
    let listener = TcpListener::bind("127.0.0.1:0")?;
    println!("{}", listener.local_addr()?.port());
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let (answers, sender) = (answers.clone(), sender.clone());
            thread::spawn(move || converse(stream, &answers, &sender));
        }
    });
    commit(&GroupCommit::new(stripes), &receiver)
}
