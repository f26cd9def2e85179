"""Runs the real daemon under load and faults. See README.md."""
