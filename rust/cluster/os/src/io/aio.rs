//! Submits the writes of a commit to several files with one system call.
//!
//! Linux's asynchronous I/O hands them to the disk as one batch. Where [`super::shared_flush`] allows it, one flush of
//! the disk's cache then makes all of them durable. The kernel completes a process's requests before it releases the
//! process's locks, so no write of a killed owner can arrive after the next owner has started.

use std::io;
use std::mem::ManuallyDrop;
use std::os::fd::{AsRawFd, BorrowedFd};

use aurora_store::{DirectFile, DurableWrite, write_sequentially};
use libc::c_long;
use parking_lot::Mutex;
use smallvec::SmallVec;

use crate::io::direct_io::{aligned, is_direct};
use crate::io::priority::LOG_WRITES;
use aurora_fork::PerProcess;

/// The maximum number of writes in one batch: one for each WAL on a device.
const BATCH_MAX: usize = 4;
const IOCB_CMD_PWRITE: u16 = 1;

/// A value for each write of a batch.
type PerWrite<T> = SmallVec<[T; BATCH_MAX]>;
/// For each write of a batch, the bytes written or the negated error number; 0 if it must be repeated.
type Results = [i64; BATCH_MAX];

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
    /// Holds copies of the data being written, aligned for direct I/O. Empty while writes are in flight.
    buffer: Vec<u8>,
}

/// Performs durable writes as one batch if the kernel and the file system allow it, and otherwise one by one. For each
/// successful write, returns whether its file still exists (has not been unlinked).
pub fn write_durable_batch(writes: &[DurableWrite<'_>]) -> Vec<io::Result<bool>> {
    let fit = writes.iter().filter(|w| is_direct(w.bytes, w.offset));
    let files: PerWrite<&dyn DirectFile> = fit.filter_map(|w| w.file.direct()).collect();
    let is_batch = (2..=BATCH_MAX).contains(&writes.len()) && files.len() == writes.len();
    let Some(mut context) = is_batch.then(Context::take).flatten() else {
        return write_sequentially(writes);
    };
    // Check that the files still exist while the writes are in flight, which adds no commit latency. A removal after
    // this check is equivalent to one just after the commit's acknowledgement.
    let mut links: PerWrite<io::Result<bool>> = SmallVec::new();
    let check_links = || links.extend(writes.iter().map(|write| write.file.is_linked()));
    let write = || match sharing_a_flush(writes, &files) {
        Some(fds) => {
            let results = context.write(writes, &fds, check_links);
            results.map(|results| flush_once(results, |index| rustix::fs::fdatasync(fds[index])))
        }
        None => {
            let fds: PerWrite<_> = files.iter().map(|file| file.durable()).collect();
            context.write(writes, &fds, check_links)
        }
    };
    let results = match LOG_WRITES.run(write) {
        Ok(results) => results,
        Err(error) => return writes.iter().map(|_| Err(error.kind().into())).collect(),
    };
    IDLE_CONTEXTS.lock().push(context);
    for ((write, file), result) in writes.iter().zip(&files).zip(results) {
        if result == write.bytes.len() as i64 {
            file.note_durable(write.range());
        }
    }
    let finish = |((write, result), is_linked): ((&DurableWrite<'_>, i64), _)| match result {
        _ if result == write.bytes.len() as i64 => is_linked,
        // The write was not submitted or flushed, was partial, or was rejected by the file system. No sync of its file
        // has failed, so it is safe to repeat it on its own.
        _ if result >= 0 || [libc::EINVAL, libc::EAGAIN].contains(&(-result as i32)) => write.run(),
        _ => Err(io::Error::from_raw_os_error(-result as i32)),
    };
    writes.iter().zip(results).zip(links).map(finish).collect()
}

/// The descriptors for writes that one flush makes durable. `None` unless that holds for all of them.
fn sharing_a_flush<'f>(
    writes: &[DurableWrite<'_>],
    files: &[&'f dyn DirectFile],
) -> Option<PerWrite<BorrowedFd<'f>>> {
    let (mut fds, mut first_device) = (PerWrite::new(), None);
    for (write, &file) in writes.iter().zip(files) {
        let (fd, device) = file.until_flush(write.range())?;
        if *first_device.get_or_insert(device) != device {
            return None;
        }
        fds.push(fd);
    }
    Some(fds)
}

/// Makes completed writes durable by syncing the file of one of them. If that fails, that write has failed, and the
/// others must be repeated.
fn flush_once(mut results: Results, sync: impl FnOnce(usize) -> rustix::io::Result<()>) -> Results {
    if let Some(synced) = results.iter().position(|result| *result > 0)
        && let Err(error) = sync(synced)
    {
        results = results.map(|result| result.min(0));
        results[synced] = -i64::from(error.raw_os_error());
    }
    results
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

    /// Submits each write to its descriptor, and waits for them. `meanwhile` runs while the writes are in flight. After
    /// an error or a panic, the context must not be used again.
    fn write(
        &mut self,
        writes: &[DurableWrite<'_>],
        fds: &[BorrowedFd<'_>],
        meanwhile: impl FnOnce(),
    ) -> io::Result<Results> {
        let total = writes.iter().map(|write| write.bytes.len()).sum();
        // An error or a panic leaks the buffer, because the kernel may still be reading it.
        let mut buffer = ManuallyDrop::new(std::mem::take(&mut self.buffer));
        let mut room = aligned(&mut buffer, total);
        let mut requests: PerWrite<Request> = SmallVec::new();
        for (index, (write, fd)) in writes.iter().zip(fds).enumerate() {
            let copy;
            (copy, room) = room.split_at_mut(write.bytes.len());
            copy.copy_from_slice(write.bytes);
            requests.push(Request {
                data: index as u64,
                opcode: IOCB_CMD_PWRITE,
                fd: fd.as_raw_fd() as u32,
                buf: copy.as_ptr() as u64,
                len: copy.len() as u64,
                offset: write.offset,
                ..Request::default()
            });
        }
        let pointers: PerWrite<*mut Request> =
            requests.iter_mut().map(std::ptr::from_mut).collect();
        // SAFETY: `pointers` holds that many valid requests. Their descriptors are borrowed from `fds`. Their bytes
        // are in `buffer`, which is neither changed nor freed unless every request has completed below.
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
        self.buffer = ManuallyDrop::into_inner(buffer);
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

#[cfg(test)]
mod tests {
    use std::fs;

    use aurora_store::{Disk, DiskFile, OpenMode};

    use super::*;
    use crate::io::os_disk::OsDisk;
    use crate::io::shared_flush::flushed_device;

    #[test]
    fn after_a_failed_flush_no_write_counts_as_durable() {
        let (written, eio) = ([-28, 8192, 8192, 0], rustix::io::Errno::IO);
        let sync = |index| if index == 1 { Ok(()) } else { Err(eio) };
        assert_eq!(flush_once(written, sync), written);
        assert_eq!(flush_once(written, |_| Err(eio)), [-28, -5, 0, 0]);
    }

    #[test]
    fn only_overwrites_of_durable_blocks_share_a_flush() {
        let dir = std::env::temp_dir().join(format!("aurora-batch-{}", std::process::id()));
        fs::create_dir(&dir).unwrap();
        let paths = ["a", "b", "c"].map(|name| dir.join(name));
        let files = (paths.each_ref()).map(|path| OsDisk.open(path, OpenMode::Create).unwrap());
        // The files are all holes, as in a sparse copy.
        files.iter().for_each(|it| it.set_len(1 << 20).unwrap());
        let may_share = flushed_device(&fs::File::open(&paths[0]).unwrap()).is_some()
            && Context::take().is_some();
        let shares = |fill: u8, offset: u64| {
            let bytes = &[fill; 8192];
            let files = files.each_ref().map(|file| &**file);
            let writes = files.map(|file| DurableWrite {
                file,
                bytes,
                offset,
            });
            let direct = Vec::from_iter(files.into_iter().filter_map(DiskFile::direct));
            let shares = direct.len() == 3 && sharing_a_flush(&writes, &direct).is_some();
            let mut results = write_durable_batch(&writes).into_iter();
            assert!(results.all(|is_linked| is_linked.unwrap()));
            for path in &paths {
                assert!(fs::read(path).unwrap()[offset as usize..].starts_with(bytes));
            }
            shares
        };
        let shared = [shares(1, 0), shares(2, 0), shares(3, 4096), shares(4, 4096)];
        assert_eq!(shared, [false, may_share, false, may_share]);
        files[2].set_len(0).unwrap();
        assert!(!shares(5, 0));
        fs::remove_dir_all(dir).unwrap();
    }
}
