//! The name of this machine.

/// The machine's name, or an empty text if the system does not tell it.
pub fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname");
    name.unwrap_or_default().trim().to_owned()
}
