"""An executable model of the end of an epoch in a group with a primary. See ../README.md."""
