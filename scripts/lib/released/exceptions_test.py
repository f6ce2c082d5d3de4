"""An exception excuses only the failure that it describes."""

import unittest

from . import exceptions
from .outcome import Outcome

TABLE = [exceptions.ExpectedFailure(["0.1.0"], "zones::listed", "left: 2", "A deleted zone was listed.")]


class Problems(unittest.TestCase):
    def assert_one_problem(self, version: str, outcomes: list[Outcome], text: str) -> None:
        [problem] = exceptions.problems(version, outcomes, TABLE)
        self.assertIn(text, problem)

    def test_described_failure_is_excused(self) -> None:
        outcomes = [Outcome("zones::listed", False, "left: 2"), Outcome("zones::created", True, "")]
        self.assertEqual(exceptions.problems("0.1.0", outcomes, TABLE), [])

    def test_failure_in_another_release_is_reported(self) -> None:
        self.assert_one_problem("0.2.0", [Outcome("zones::listed", False, "left: 2")], "zones::listed fails:")

    def test_other_failure_of_the_same_test_is_reported(self) -> None:
        self.assert_one_problem("0.1.0", [Outcome("zones::listed", False, "timed out")], "but not with 'left: 2'")

    def test_exception_that_passes_is_reported(self) -> None:
        self.assert_one_problem("0.1.0", [Outcome("zones::listed", True, "")], "passes")

    def test_exception_without_a_test_is_reported(self) -> None:
        self.assert_one_problem("0.1.0", [], "was not run")
