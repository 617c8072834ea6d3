//! The layouts from outside: any bytes, flipped bits, the peer protocol and its page.

mod arbitrary;
mod flips;
mod members;
mod peer;
mod readme;
