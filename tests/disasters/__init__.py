"""The disaster suite: real applications across the loss of the primary. See README.md."""
