"""Today's library and binary, and the arguments with which rustc links a program against that library."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .releases import ROOT

Json = dict[str, Any]


@dataclass(frozen=True)
class Build:
    binary: Path
    target_folder: Path
    rustc_arguments: list[str]

    def environment(self) -> dict[str, str]:
        """The environment of tests and commands, without the settings of an Ordain or OpenStack on this machine."""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("ORDAIN_", "OS_"))}
        return inherited | {"ORDAIN_INIT_CONFIG": "/nonexistent/ordain.toml"}


def build_today() -> Build:
    """Builds the binary and the library, unless they are fresh."""
    # With a test among the targets, cargo takes the features of a test build, and also lists the dev-dependencies.
    targets = ("--workspace", "--bin", "ordain", "--test", "repo")
    messages = cargo("build", *targets, "--message-format", "json-render-diagnostics")
    metadata = cargo("metadata", "--format-version", "1", "--filter-platform", "host-tuple")
    return from_cargo_output([json.loads(line) for line in messages.splitlines()], json.loads(metadata))


def cargo(*arguments: str) -> str:
    command = ["cargo", *arguments, "--locked"]
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


def from_cargo_output(messages: list[Json], metadata: Json) -> Build:
    artifacts = [message for message in messages if message["reason"] == "compiler-artifact"]
    artifacts = [artifact for artifact in artifacts if not artifact["profile"]["test"]]
    built = {artifact["package_id"] for artifact in artifacts}
    package = metadata["resolve"]["root"]
    node = next(node for node in metadata["resolve"]["nodes"] if node["id"] == package)

    libraries = {"ordain": library_of(package, artifacts)}
    for dependency in node["deps"]:
        if dependency["pkg"] in built:
            libraries[dependency["name"]] = library_of(dependency["pkg"], artifacts)

    arguments = []
    for name, library in libraries.items():
        arguments += ["--extern", f"{name}={library}"]
    # Cargo gives each package a folder of its own.
    for folder in sorted({Path(file).parent for artifact in artifacts for file in artifact["filenames"]}):
        arguments += ["-L", f"dependency={folder}"]

    binary = next(artifact["executable"] for artifact in artifacts if artifact["executable"])
    return Build(Path(binary), Path(metadata["target_directory"]), arguments)


def library_of(package: str, artifacts: list[Json]) -> Path:
    """The compiled library or procedural macro of a package."""
    candidates = [
        artifact
        for artifact in artifacts
        if artifact["package_id"] == package and not {"bin", "custom-build"} & set(artifact["target"]["kind"])
    ]
    # A package that build scripts or macros also use is compiled twice, and cargo does not say which copy is theirs.
    # Theirs has fewer features. A wrong choice cannot pass unnoticed, because rustc refuses to mix the copies' types.
    chosen = max(candidates, key=lambda artifact: len(artifact["features"]))
    return Path(chosen["filenames"][0])
