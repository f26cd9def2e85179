"""A model of the catalog dumps of programs without a lasting disk. See ../README.md."""
