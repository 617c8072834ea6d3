"""The scenarios of `bench/run`. Each is a function that measures one round, and whose keywords are its options."""
