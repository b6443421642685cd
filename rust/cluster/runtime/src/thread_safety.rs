//! Declares the largest types `Send` and `Sync` explicitly, to shorten builds.
//!
//! These types refer to each other in cycles, so the compiler derives the auto traits again at every use. That took
//! half of the time to type-check the SQL executor and the Python binding. This crate's test build omits the
//! declarations, and asserts that the compiler can still derive both traits.

macro_rules! thread_safe {
    ($($type:ty),*) => {$(
        #[cfg(not(test))]
        // SAFETY: the assertion below compiles only if the type is `Send` by its fields.
        unsafe impl Send for $type {}
        #[cfg(not(test))]
        // SAFETY: the same holds for `Sync`.
        unsafe impl Sync for $type {}
        #[cfg(test)]
        const _: () = assert_thread_safe::<$type>();
    )*};
}

#[cfg(test)]
const fn assert_thread_safe<T: Send + Sync>() {}

thread_safe!(
    crate::Member,
    crate::Owner,
    crate::cluster::Parts,
    crate::instance::Instance,
    crate::instance::volume::InstanceVolume,
    crate::storage::Storage
);
