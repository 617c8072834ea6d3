//! The layouts from outside: any bytes, flipped bits, the peer protocol and its page.

mod arbitrary;
mod flips;
mod peer;
mod readme;
