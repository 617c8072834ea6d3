"""How every script starts replicas: on loopback, from `assize config --example` and the changes that it names."""
