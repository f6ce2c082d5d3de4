"""Checks the table from which `scripts/test --changed` chooses the slow suites."""

import re
import unittest
from pathlib import Path

from changed_suites import COVERS, suites_for

ROOT = Path(__file__).resolve().parents[2]


class Table(unittest.TestCase):
    def test_has_every_suite_in_order(self):
        listed = re.search(r"all_suites=\((.*?)\)", (ROOT / "scripts/lib/slow_suites.sh").read_text(), re.DOTALL)
        self.assertEqual(list(COVERS), listed[1].split())

    def test_names_only_paths_that_exist(self):
        self.assertEqual([path for paths in COVERS.values() for path in paths if not (ROOT / path).exists()], [])

    def test_chooses_by_folder(self):
        self.assertEqual(suites_for(["raft/src/lib.rs", "tests/console/a.js"]), ["rust", "console", "seeds"])
        self.assertEqual(suites_for(["CHANGELOG.md"]), [])


if __name__ == "__main__":
    unittest.main()
