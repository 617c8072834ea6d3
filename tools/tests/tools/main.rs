//! The load generator, as a library and as a program, against a mock replica.

mod compare;
mod documented;
mod load;
mod program;
mod replay;
mod tables;
