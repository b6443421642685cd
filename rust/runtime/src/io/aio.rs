//! Submits the writes of a commit to several files with one system call.
//!
//! Linux's asynchronous I/O hands them to the disk as one batch, and their cache flushes merge. Three writes then take
//! about 1.4 times as long as one, against 2.2 times with a thread or a call for each. The kernel completes a process's
//! requests before it releases the process's locks, so no write of a killed owner can arrive after the next owner has
//! started.

use std::io;
use std::os::fd::AsRawFd;

use aurora_store::{DurableWrite, write_sequentially};
use libc::c_long;
use parking_lot::Mutex;
use smallvec::SmallVec;

use crate::io::direct_io::{aligned, is_direct};
use crate::io::priority::LOG_WRITES;
use aurora_fork::PerProcess;

/// The maximum number of writes in one batch: one for each WAL on a device.
const BATCH_MAX: usize = 4;
const IOCB_CMD_PWRITE: u16 = 1;

/// The pool of AIO contexts that no thread is using. Destroying one takes milliseconds, so they live as long as the
/// process.
static IDLE_CONTEXTS: PerProcess<Mutex<Vec<Context>>> = PerProcess::new(Mutex::default);

/// The kernel's `struct iocb`.
#[derive(Default)]
#[repr(C)]
struct Request {
    data: u64,
    key_and_flags: u64,
    opcode: u16,
    priority: i16,
    fd: u32,
    buf: u64,
    len: u64,
    offset: u64,
    reserved: [u64; 2],
}

/// The kernel's `struct io_event`.
#[derive(Clone, Copy, Default)]
#[repr(C)]
struct Completion {
    data: u64,
    request: u64,
    result: i64,
    reserved: i64,
}

struct Context {
    id: libc::c_ulong,
    /// Holds copies of the data being written, aligned for direct I/O.
    buffer: Vec<u8>,
}

/// Performs durable writes as one batch if the kernel and the file system allow it, and otherwise one by one. For each
/// successful write, returns whether its file still exists (has not been unlinked).
pub(crate) fn write_durable_batch(writes: &[DurableWrite<'_>]) -> Vec<io::Result<bool>> {
    let is_fit = |w: &DurableWrite<'_>| is_direct(w.bytes, w.offset) && w.file.direct().is_some();
    let is_batch = (2..=BATCH_MAX).contains(&writes.len()) && writes.iter().all(is_fit);
    let Some(mut context) = is_batch.then(Context::take).flatten() else {
        return write_sequentially(writes);
    };
    // Check that the files still exist while the writes are in flight, which adds no commit latency. A removal after
    // this check is equivalent to one just after the commit's acknowledgement.
    let mut links: SmallVec<[io::Result<bool>; BATCH_MAX]> = SmallVec::new();
    let check_links = || links.extend(writes.iter().map(|write| write.file.is_linked()));
    let results = match LOG_WRITES.run(|| context.write(writes, check_links)) {
        Ok(results) => results,
        Err(error) => {
            // Leak the context, because the kernel may still be reading its buffer.
            std::mem::forget(context);
            return writes.iter().map(|_| Err(error.kind().into())).collect();
        }
    };
    IDLE_CONTEXTS.lock().push(context);
    let finish = |((write, result), is_linked): ((&DurableWrite<'_>, i64), _)| match result {
        _ if result == write.bytes.len() as i64 => is_linked,
        // The write was not submitted, was partial, or was rejected by the file system. No sync has failed, so it is
        // safe to retry it on its own.
        _ if result >= 0 || [libc::EINVAL, libc::EAGAIN].contains(&(-result as i32)) => write.run(),
        _ => Err(io::Error::from_raw_os_error(-result as i32)),
    };
    writes.iter().zip(results).zip(links).map(finish).collect()
}

impl Context {
    /// Takes an idle AIO context or creates one. Returns `None` if the kernel cannot provide one.
    fn take() -> Option<Context> {
        let idle = IDLE_CONTEXTS.lock().pop();
        idle.or_else(|| {
            let mut id: libc::c_ulong = 0;
            // SAFETY: `id` is zero and writable, as io_setup(2) requires.
            let made = unsafe { libc::syscall(libc::SYS_io_setup, BATCH_MAX, &raw mut id) };
            let buffer = Vec::new();
            (made == 0).then_some(Context { id, buffer })
        })
    }

    /// Submits the writes and waits for them. For each write, returns the bytes written or the negated error number; 0
    /// if it was not submitted. `meanwhile` runs while the writes are in flight.
    fn write(
        &mut self,
        writes: &[DurableWrite<'_>],
        meanwhile: impl FnOnce(),
    ) -> io::Result<[i64; BATCH_MAX]> {
        let total = writes.iter().map(|write| write.bytes.len()).sum();
        let mut room = aligned(&mut self.buffer, total);
        let mut requests: SmallVec<[Request; BATCH_MAX]> = SmallVec::new();
        for (index, write) in writes.iter().enumerate() {
            let copy;
            (copy, room) = room.split_at_mut(write.bytes.len());
            copy.copy_from_slice(write.bytes);
            requests.extend(write.file.direct().map(|fd| Request {
                data: index as u64,
                opcode: IOCB_CMD_PWRITE,
                fd: fd.as_raw_fd() as u32,
                buf: copy.as_ptr() as u64,
                len: copy.len() as u64,
                offset: write.offset,
                ..Request::default()
            }));
        }
        let pointers: SmallVec<[*mut Request; BATCH_MAX]> =
            requests.iter_mut().map(std::ptr::from_mut).collect();
        // SAFETY: `pointers` holds that many valid requests. Their descriptors are borrowed from `writes`. Their bytes
        // are in `self.buffer`, which nobody touches until every request has completed below; after an error the caller
        // leaks it.
        let submitted = unsafe {
            libc::syscall(
                libc::SYS_io_submit,
                self.id,
                pointers.len(),
                pointers.as_ptr(),
            )
        };
        meanwhile();
        let (mut pending, mut results) = (submitted.max(0), [0; BATCH_MAX]);
        while pending > 0 {
            for completion in self.wait(pending)? {
                results[completion.data as usize] = completion.result;
                pending -= 1;
            }
        }
        Ok(results)
    }

    /// Waits for `count` completions. A signal may end the wait with fewer.
    fn wait(&self, count: c_long) -> io::Result<impl Iterator<Item = Completion>> {
        let mut completions = [Completion::default(); BATCH_MAX];
        let (out, no_timeout) = (completions.as_mut_ptr(), std::ptr::null::<libc::timespec>());
        // SAFETY: `out` has room for `count` completions, because no batch is larger than `BATCH_MAX`.
        let got = unsafe {
            libc::syscall(
                libc::SYS_io_getevents,
                self.id,
                count,
                count,
                out,
                no_timeout,
            )
        };
        if got < 0
            && let error = io::Error::last_os_error()
            && error.kind() != io::ErrorKind::Interrupted
        {
            return Err(error);
        }
        Ok(completions.into_iter().take(got.max(0) as usize))
    }
}
