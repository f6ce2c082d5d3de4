"""The example cluster of operations.py, its load, and what its operator does."""
