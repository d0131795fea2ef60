"""The client and the launcher that tests and benchmarks share. See README.md."""
