"""The modules of scripts/bench-width."""
