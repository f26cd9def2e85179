"""An executable model of cuts, promotion, return and replay. See ../README.md."""
