//! Tells a higher layer of each failover, in the process of the new writer.

use std::sync::OnceLock;

use crate::instance::Instance;

/// Gets the new writer, and the description that the event log has. It must not wait for the cluster.
pub type PromotionObserver = fn(&Instance, &str);

static OBSERVER: OnceLock<PromotionObserver> = OnceLock::new();

/// Sets the observer of this process. Only the first call has an effect.
pub fn observe_promotions(observer: PromotionObserver) {
    OBSERVER.get_or_init(|| observer);
}

/// Tells the process's observer, if it has one, about a new writer.
pub fn announce(writer: &Instance, detail: &str) {
    if let Some(observer) = OBSERVER.get() {
        observer(writer, detail);
    }
}
