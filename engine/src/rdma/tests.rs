//! Two passages over a simulated queue pair.
