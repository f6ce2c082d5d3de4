"""The releases of tests/releases.txt, and their source."""

import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


@dataclass(frozen=True)
class Release:
    version: str
    commit: str

    def extract(self, folder: Path) -> None:
        """Replaces the folder by the release's files."""
        archive = subprocess.run(["git", "archive", self.commit], cwd=ROOT, stdout=subprocess.PIPE, check=False)
        if archive.returncode != 0:
            raise SystemExit(
                f"Commit {self.commit} (release {self.version}) is not in this checkout. "
                "In a shallow clone, run 'git fetch --unshallow'."
            )
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)


def all_releases() -> list[Release]:
    """The releases, oldest first."""
    lines = (ROOT / "tests/releases.txt").read_text().splitlines()
    return [Release(*line.split()) for line in lines]
