//! The large stacks that threads borrow.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use aurora_fork::PerProcess;
use aurora_stack::Stack;

use crate::address_space::{self, Turn};
use crate::ledger::locked;

/// What a recursion over the largest syntax tree needs.
const NEEDED_BYTES: usize = 224 << 20;
/// The margin lets nested calls share one stack.
const MAPPED_BYTES: usize = 256 << 20;
/// The part of a stack that ordinary statements use. It stays in memory, and is not charged.
pub(crate) const ORDINARY_BYTES: usize = 512 << 10;
/// A shorter call cannot have touched many new pages.
const SHORT_CALL: Duration = Duration::from_millis(2);
/// How long a thread waits for other threads' stacks, if the system refuses it one.
const MAPPING_WAIT_MAX: Duration = Duration::from_secs(60);

struct Pool {
    idle: Mutex<Vec<Stack>>,
    idle_max: usize,
}

static POOL: PerProcess<Pool> = PerProcess::new(|| Pool {
    idle: Mutex::default(),
    idle_max: match address_space::limit() {
        None => std::thread::available_parallelism().map_or(1, usize::from) + 1,
        Some(_) => 0,
    },
});

/// Runs a call on a stack that holds any recursion over a syntax tree. The thread has that stack only meanwhile, so a
/// thousand threads that wait between such calls need none.
#[inline]
pub fn with_large_stack<T>(call: impl FnOnce() -> T) -> T {
    let (mut call, mut result) = (Some(call), None);
    run_on_large_stack(&mut || result = call.take().map(|call| call()));
    result.unwrap_or_else(|| unreachable!("the call has returned"))
}

fn run_on_large_stack(call: &mut dyn FnMut()) {
    if aurora_stack::remaining() >= NEEDED_BYTES {
        return call();
    }
    let (turn, _mapping) = Turn::for_mapping(MAPPED_BYTES).unzip();
    let (mut stack, began) = (borrow(), Instant::now());
    drop(turn);
    stack.run(|| {
        call();
        if began.elapsed() >= SHORT_CALL {
            aurora_stack::release_unused(ORDINARY_BYTES);
        }
    });
    let mut idle = locked(&POOL.idle);
    if idle.len() < POOL.idle_max {
        idle.push(stack);
    }
}

fn borrow() -> Stack {
    let mut refused = None;
    loop {
        let idle = locked(&POOL.idle).pop();
        match idle.map_or_else(|| Stack::map(MAPPED_BYTES), Ok) {
            Ok(stack) => return stack,
            Err(_) if refused.get_or_insert_with(Instant::now).elapsed() < MAPPING_WAIT_MAX => {
                pause();
            }
            Err(error) => panic!("no memory for a stack of {MAPPED_BYTES} bytes: {error}"),
        }
    }
}

fn pause() {
    std::thread::sleep(Duration::from_millis(5));
}

/// Runs a call that may take long, such as a wait, without the room of a large stack that the thread is on. Under
/// strict overcommit, a few dozen of those would use up the system's memory.
pub fn without_large_stack<T>(call: impl FnOnce() -> T) -> T {
    const KEPT_BYTES: usize = 2 << 20;
    let make_room = || {
        locked(&POOL.idle).clear();
        pause();
    };
    aurora_stack::shrunk(KEPT_BYTES, make_room, call)
}

/// Returns the pages of a finished recursion to the system.
pub fn release_stack() {
    aurora_stack::release_unused(ORDINARY_BYTES / 2);
}
