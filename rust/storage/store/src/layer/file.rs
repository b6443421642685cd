//! Writes layer files: streams the blocks, adds the meta block and both footers, syncs once, and renames the file.

use std::path::PathBuf;
use std::sync::{Arc, Weak};

use aurora_page::{skip_if_bug, u64_at};
use parking_lot::Mutex;

use super::footer::{FRONT_BYTES, Footer, Meta};
use super::frame::{self, FRAME_BYTES};
use super::{Layer, LayerDir};
use crate::disk::{DiskFile, OpenMode, STEP_BYTES};
use crate::error::StoreError;

/// The write buffer is small so that commits do not wait long for the CPU: the runtime makes background threads yield
/// between writes.
const BUFFER_BYTES: usize = 32 << 10;

/// Collects the bytes that a writer sends to its file, for a [`CopyWriter`].
pub(crate) type Tee = Arc<Mutex<Vec<u8>>>;

/// A layer file that is being written. Dropping it before it is finished deletes the file.
#[derive(Debug)]
struct NewFile {
    dir: LayerDir,
    layer: u64,
    temp: PathBuf,
    file: Arc<dyn DiskFile>,
    is_renamed: bool,
}

impl NewFile {
    fn create(dir: &LayerDir, layer: u64) -> Result<NewFile, StoreError> {
        let temp = dir.temp_path(layer);
        let file = dir
            .disk
            .open(&temp, OpenMode::Create)
            .map_err(StoreError::io(&temp))?;
        Ok(NewFile {
            dir: dir.clone(),
            layer,
            temp,
            file,
            is_renamed: false,
        })
    }

    fn write(&self, bytes: &[u8], at: u64, needs_writeback: bool) -> Result<(), StoreError> {
        let written = self.file.write_all_at(bytes, at);
        let result = written.and_then(|()| match needs_writeback {
            true => self.file.write_back(),
            false => Ok(()),
        });
        result.map_err(StoreError::io(&self.temp))
    }

    /// Writes the front footer and makes the file durable under its final name.
    fn finish(mut self, footer: &Footer, bytes: u64, meta: Arc<Meta>) -> Result<Layer, StoreError> {
        self.write(&footer.encode_front(), 0, false)?;
        let failed = StoreError::io(&self.temp);
        skip_if_bug!(LayerNotSynced, self.file.sync_data().map_err(failed)?);
        let path = self.dir.path(self.layer);
        self.dir
            .disk
            .rename(&self.temp, &path)
            .map_err(StoreError::io(&path))?;
        self.is_renamed = true;
        self.dir
            .disk
            .sync_dir(&self.dir.dir)
            .map_err(StoreError::io(&path))?;
        let (file, footer) = (self.file.clone(), footer.clone());
        Ok(Layer::new(
            self.layer,
            path,
            file,
            footer,
            bytes,
            Some(meta),
        ))
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        if !self.is_renamed {
            // A failure is harmless: the next open removes the file.
            let _ = self.dir.disk.remove_file(&self.temp);
        }
    }
}

/// A buffered writer that sends the same bytes to one new file per node.
#[derive(Debug)]
pub(super) struct FanOutWriter {
    /// Each node's file or its error. One file's failure does not stop the others.
    files: Vec<Result<NewFile, StoreError>>,
    buf: Vec<u8>,
    flushed: u64,
    written_back: u64,
    /// See [`Meta::digest`].
    digest: u64,
    tee: Weak<Mutex<Vec<u8>>>,
}

impl FanOutWriter {
    pub(super) fn create(dir: &LayerDir, layer: u64) -> Result<FanOutWriter, StoreError> {
        let file = NewFile::create(dir, layer)?;
        let mut buf = Vec::with_capacity(BUFFER_BYTES);
        buf.resize(FRONT_BYTES, 0);
        Ok(FanOutWriter {
            files: vec![Ok(file)],
            buf,
            flushed: 0,
            written_back: 0,
            digest: 0,
            tee: Weak::new(),
        })
    }

    pub(super) fn add_files(&mut self, destinations: &[(LayerDir, u64)]) {
        let create = |(dir, layer): &(LayerDir, u64)| NewFile::create(dir, *layer);
        self.files.extend(destinations.iter().map(create));
    }

    /// Also appends the file's bytes, up to the end of its last block, to `tee` for as long as that exists. Call it
    /// before the first block.
    pub(super) fn copy_to(&mut self, tee: &Tee) {
        self.tee = Arc::downgrade(tee);
    }

    pub(super) fn position(&self) -> u64 {
        self.flushed + self.buf.len() as u64
    }

    pub(super) fn write_block(
        &mut self,
        raw: &[u8],
        compress: bool,
    ) -> Result<(u64, u32), StoreError> {
        let (offset, start) = (self.position(), self.buf.len());
        frame::put_block(&mut self.buf, raw, compress);
        // The header holds the block's lengths and checksum. Each step is a bijection, so no difference is lost in it.
        for at in (start..start + FRAME_BYTES).step_by(8) {
            let mixed = (self.digest ^ u64_at(&self.buf, at)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            self.digest = mixed ^ (mixed >> 32);
        }
        let len = (self.position() - offset) as u32;
        if self.buf.len() >= BUFFER_BYTES {
            self.flush()?;
        }
        Ok((offset, len))
    }

    /// Writes the buffer to every file. If all have failed, removes and returns the first file's error.
    fn flush(&mut self) -> Result<(), StoreError> {
        let needs_writeback = self.position() - self.written_back >= STEP_BYTES;
        for file in &mut self.files {
            let written = match file {
                Ok(file) => file.write(&self.buf, self.flushed, needs_writeback),
                Err(_) => continue,
            };
            if let Err(error) = written {
                *file = Err(error);
            }
        }
        self.send_to_tee();
        self.flushed += self.buf.len() as u64;
        if needs_writeback {
            self.written_back = self.flushed;
        }
        self.buf.clear();
        match self.files.iter().any(Result::is_ok) {
            true => Ok(()),
            false => self.files.remove(0).map(drop),
        }
    }

    fn send_to_tee(&self) {
        if let Some(tee) = self.tee.upgrade() {
            tee.lock().extend_from_slice(&self.buf);
        }
    }

    pub(super) fn finish(mut self, mut footer: Footer, mut meta: Meta) -> NodeResults {
        match self.write_block(&meta.encode(), true) {
            Ok(location) => (footer.meta_offset, footer.meta_len) = location,
            Err(first) => return self.into_errors(first),
        }
        self.send_to_tee();
        self.tee = Weak::new();
        meta.digest = Some(self.digest);
        self.close(&footer, &Arc::new(meta))
    }

    /// Adds the footers after the last block, and makes the files durable.
    fn close(mut self, footer: &Footer, meta: &Arc<Meta>) -> NodeResults {
        self.buf.extend_from_slice(&footer.encode_back());
        if let Err(first) = self.flush() {
            return self.into_errors(first);
        }
        let bytes = self.flushed;
        let finish = |file: NewFile| file.finish(footer, bytes, meta.clone());
        let files = self.files.into_iter();
        files.map(|file| file.and_then(finish)).collect()
    }

    /// Returns one error per output file after all have failed. `first` is the error that [`FanOutWriter::flush`] returned.
    pub(super) fn into_errors(self, first: StoreError) -> NodeResults {
        let others = self.files.into_iter().filter_map(Result::err);
        std::iter::once(first).chain(others).map(Err).collect()
    }
}

/// The result of writing one layer to several nodes, starting with the writer's own node.
pub(crate) type NodeResults = Vec<Result<Layer, StoreError>>;

/// Unwraps the result of a write to a single node.
pub(super) fn single_result(written: NodeResults) -> Result<Layer, StoreError> {
    debug_assert_eq!(written.len(), 1, "the layer has one destination");
    written.into_iter().next().expect("a writer has a file")
}

/// Writes a layer from the bytes that another node's writer has produced.
#[derive(Debug)]
pub(crate) struct CopyWriter(FanOutWriter);

impl CopyWriter {
    pub(crate) fn create(dir: &LayerDir, layer: u64) -> Result<CopyWriter, StoreError> {
        let mut out = FanOutWriter::create(dir, layer)?;
        // The other writer's bytes start with the space for the front footer.
        out.buf.clear();
        Ok(CopyWriter(out))
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        bytes.chunks(BUFFER_BYTES).try_for_each(|part| {
            self.0.buf.extend_from_slice(part);
            self.0.flush()
        })
    }

    /// Makes the layer durable. It gets the other layer's footer, but with this node's numbers of the `replaced` layers.
    pub(crate) fn finish(
        self,
        footer: Footer,
        meta: Arc<Meta>,
        replaced: Vec<u64>,
    ) -> Result<Layer, StoreError> {
        assert_eq!(
            self.0.position(),
            footer.blocks_end(),
            "no block is missing"
        );
        single_result(self.0.close(&Footer { replaced, ..footer }, &meta))
    }
}
