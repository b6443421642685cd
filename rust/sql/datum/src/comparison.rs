//! Implements the comparison traits of a type from one definition, so that they cannot disagree.

/// Implements `PartialOrd` for a type that has `Ord`.
macro_rules! partial_ord_from_ord {
    ($ty:ty) => {
        impl PartialOrd for $ty {
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }
    };
}

/// Implements `Eq` and `Hash` by a key, which is a field or a method call.
macro_rules! equal_by {
    ($ty:ty, $($key:tt)+) => {
        impl PartialEq for $ty {
            fn eq(&self, other: &Self) -> bool {
                self.$($key)+ == other.$($key)+
            }
        }

        impl Eq for $ty {}

        impl std::hash::Hash for $ty {
            fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
                std::hash::Hash::hash(&self.$($key)+, state);
            }
        }
    };
}

/// Implements `Ord` by a key, which is a field or a method call.
macro_rules! ordered_by {
    ($ty:ty, $($key:tt)+) => {
        impl Ord for $ty {
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                Ord::cmp(&self.$($key)+, &other.$($key)+)
            }
        }

        $crate::comparison::partial_ord_from_ord!($ty);
    };
}

pub(crate) use {equal_by, ordered_by, partial_ord_from_ord};
