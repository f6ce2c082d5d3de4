"""The parts of scripts/check-released, whose header says what is run."""
