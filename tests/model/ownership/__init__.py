"""An executable model of the ownership of a shard. See ../README.md."""
