"""Runs each client through its driver against real replicas, behind a proxy that injects faults."""
