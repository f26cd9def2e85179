"""An executable model of the write path of a group with a primary. See ../README.md."""
