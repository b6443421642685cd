//! What the test programs share.

use std::sync::Arc;

use aurora_sim::Script;

/// The scripts in a folder of `scripts/`.
pub fn scripts(folder: &str) -> Vec<Arc<Script>> {
    let files = std::fs::read_dir(format!("scripts/{folder}")).unwrap();
    let mut files = Vec::from_iter(files.map(|file| file.unwrap().path()));
    assert!(!files.is_empty());
    files.sort();
    let parse = |file: &std::path::PathBuf| {
        let path = format!("rust/testing/sim/{}", file.display());
        Script::parse(&path, &std::fs::read_to_string(file).unwrap()).unwrap()
    };
    files.iter().map(parse).collect()
}
