"""The cases of `tests/deploy/run`."""
