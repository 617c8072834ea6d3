//! Makes a module of the rules. `assize publish` builds it and sends it to a cluster.

assize_typed::module!(bank::Bank);
