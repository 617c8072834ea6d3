//! The Docket's rules, one by one, by role. Each test names those of `docket.allium` that it holds.

mod bench;
mod catch_up;
mod counting;
mod election;
mod follower;
mod hand_over;
mod leader;
mod lease;
mod rejoin;
mod single;
