//! The expression for a collation key.

use super::{Expr, Function, Literal};
use crate::collation::Order;

impl Order {
    /// The expression that computes the key of a text.
    pub fn key_of(self, text: Expr) -> Expr {
        let number = (self != Order::ICU).then(|| Expr::int(self.number().into()));
        Expr::Call(
            Function::CollationKey,
            std::iter::once(text).chain(number).collect(),
        )
    }
}

impl Expr {
    /// The reverse of [`Order::key_of`].
    pub fn collated(&self) -> Option<(&Expr, Order)> {
        let Expr::Call(Function::CollationKey, arguments) = self else {
            return None;
        };
        match &arguments[..] {
            [text] => Some((text, Order::ICU)),
            [text, Expr::Literal(Literal::Exact { unscaled, .. })] => {
                Some((text, Order::numbered(*unscaled)?))
            }
            _ => None,
        }
    }
}
