"""The previous release, and its source."""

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


def previous_release() -> Release:
    last_line = (ROOT / "tests/releases.txt").read_text().splitlines()[-1]
    return Release(*last_line.split())
