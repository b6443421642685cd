//! Gives the engine the temporary files for its large transactions.

use aurora_engine::{EngineError, SpillBlock, SpillFile, SpillStore};
use aurora_store::is_full;

use crate::io::temp_file::{TempFile, TempFileError, TempLocation, configured_dir};

impl SpillStore for TempLocation {
    fn create(&self) -> Result<Box<dyn SpillFile>, EngineError> {
        Ok(Box::new(TempFile::new(self).map_err(to_engine_error)?))
    }

    fn is_in_memory(&self) -> bool {
        self.is_memory() && configured_dir().is_none()
    }

    fn is_crowded_by(&self, bytes: usize) -> bool {
        aurora_memory::is_crowded_by(bytes)
    }
}

impl SpillFile for TempFile {
    fn append(&self, block: &[u8]) -> Result<SpillBlock, EngineError> {
        if self.is_in_memory() && aurora_memory::is_short() {
            return Err(EngineError::TemporaryFile {
                fault: "the cluster is in memory, and memory is short; raise memory_bytes, or set AURORA_TEMP_DIR".to_owned(),
                is_full: true,
            });
        }
        TempFile::append(self, block).map_err(to_engine_error)
    }

    fn read(&self, block: SpillBlock, out: &mut Vec<u8>) -> Result<(), EngineError> {
        TempFile::read(self, block, out).map_err(to_engine_error)
    }

    fn free(&self, first: SpillBlock, last: SpillBlock) {
        TempFile::free(self, first, last);
    }
}

fn to_engine_error(error: TempFileError) -> EngineError {
    let (dir, source, is_full) = (error.dir.display(), &error.source, is_full(&error.source));
    let fault = match is_full {
        true => format!(
            "no space in {dir}: {source}; free some space, or set AURORA_TEMP_DIR to a larger disk"
        ),
        false => error.to_string(),
    };
    EngineError::TemporaryFile { fault, is_full }
}
