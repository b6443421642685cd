//! The errors of a session.

use aurora_engine::EngineError;

/// The result of a session call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a session call failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An error of the cluster or of its engine.
    #[error(transparent)]
    Cluster(#[from] aurora_runtime::Error),
}

impl From<EngineError> for Error {
    fn from(error: EngineError) -> Error {
        Error::Cluster(error.into())
    }
}
