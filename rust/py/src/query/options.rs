//! The names of the parallel query modes.

use aurora_runtime::PqMode;
use pyo3::prelude::*;

use crate::exceptions::invalid_option;

pub fn mode_name(mode: PqMode) -> &'static str {
    match mode {
        PqMode::Off => "off",
        PqMode::Auto => "auto",
        PqMode::Force => "force",
    }
}

pub fn parse_mode(py: Python<'_>, name: Option<&str>) -> PyResult<Option<PqMode>> {
    let parse = |name| {
        let mut modes = [PqMode::Off, PqMode::Auto, PqMode::Force].into_iter();
        let expected = "\"off\", \"auto\" or \"force\"";
        modes
            .find(|mode| mode_name(*mode) == name)
            .ok_or_else(|| invalid_option(py, "parallel_query", expected, name))
    };
    name.map(parse).transpose()
}
