"""The modules of scripts/bench-queries."""
