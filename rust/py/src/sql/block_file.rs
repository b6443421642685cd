//! A temporary file for the package, in the place and with the encryption of those that SQL's operators use.

use aurora_runtime::{Error, TempBlock, TempFile};
use parking_lot::Mutex;
use pyo3::exceptions::PyIndexError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::db::Db;
use crate::interpreter::exit::detach;
use crate::session::OrRaise;

/// Blocks of bytes in a temporary file, which are read by their numbers.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct BlockFile {
    file: TempFile,
    blocks: Mutex<Vec<TempBlock>>,
}

impl BlockFile {
    pub fn new(py: Python<'_>, db: &Db) -> PyResult<BlockFile> {
        let file = TempFile::new(&db.cluster(py)?.temp_location().on_disk());
        Ok(BlockFile {
            file: file.map_err(Error::from).or_raise(py)?,
            blocks: Mutex::default(),
        })
    }
}

#[pymethods]
impl BlockFile {
    /// Writes a block.
    fn append(&self, py: Python<'_>, block: &[u8]) -> PyResult<()> {
        let written = detach(py, || self.file.append(block));
        let written = written.map_err(Error::from).or_raise(py)?;
        self.blocks.lock().push(written);
        Ok(())
    }

    /// The block with this number, from 0.
    fn read<'py>(&self, py: Python<'py>, number: usize) -> PyResult<Bound<'py, PyBytes>> {
        let block = self.blocks.lock().get(number).copied();
        let block = block.ok_or_else(|| PyIndexError::new_err(number))?;
        let mut bytes = Vec::new();
        let read = detach(py, || self.file.read(block, &mut bytes));
        read.map_err(Error::from).or_raise(py)?;
        Ok(PyBytes::new(py, &bytes))
    }

    fn __len__(&self) -> usize {
        self.blocks.lock().len()
    }
}
