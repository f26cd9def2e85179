"""An executable model of a group's members and its witness. See ../README.md."""
