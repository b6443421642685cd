//! Declares the largest types `Send` and `Sync`, to shorten builds. See [`aurora_os::thread_safe`].

aurora_os::thread_safe!(crate::storage::Storage);
