//! One program that serves, asks (`ctl`) and sends load (`load`).

assize::main!(bank::Bank);
