"""The judge of the order of requests. See README.md."""
