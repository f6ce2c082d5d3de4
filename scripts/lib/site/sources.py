"""Copies the manual to a new folder in the form that mdBook needs: sources.py FOLDER

The table of contents follows docs/README.md, so that there is only one list of pages. A file or folder outside docs/
becomes a page if another page links to it, so that the site works without the repository.
"""

import html
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
# The path in a link, without its anchor. A URL does not match, because it has a colon.
LINK = re.compile(r"(?<=\]\()[^\s:#)]+(?=[#)])")
DIAGRAM = re.compile(r"^```mermaid\n(.*?)^```$", re.MULTILINE | re.DOTALL)
# A diagram's source is an attribute, because the search indexes a page's text and inserts highlights into it.
# This script runs after the highlighting, and before Mermaid draws on the event `load`.
FILL_DIAGRAMS = """<script>
addEventListener("DOMContentLoaded", () => {
    for (const diagram of document.querySelectorAll("pre.mermaid")) {
        diagram.textContent = diagram.dataset.source;
    }
});
</script>
"""


def place_of(source: Path) -> Path:
    """The path of a file within the book."""
    if source == INDEX:
        return Path("index.md")
    if source.is_relative_to(DOCS):
        return source.relative_to(DOCS)
    name = str(source.relative_to(ROOT)).removesuffix(".md")
    return Path("repository", f"{name}.md")


def markdown_of(source: Path) -> str:
    """A page's text, a folder's list of entries, or any other file as a code block."""
    heading = f"# {source.relative_to(ROOT)}\n\n"
    if source.is_dir():
        names = sorted(entry.name for entry in source.iterdir() if is_tracked(entry))
        return heading + "".join(f"- [{name}]({source.name}/{name})\n" for name in names)
    text = source.read_text(encoding="utf-8")
    if source.suffix == ".md":
        return text
    language = source.suffix.removeprefix(".") or "text"
    return f"{heading}````{language}\n{text.rstrip()}\n````\n"


def is_tracked(path: Path) -> bool:
    """The examples' scripts write private keys beside themselves, and those must not reach the site."""
    return bool(subprocess.check_output(["git", "ls-files", "--", path], cwd=ROOT))


def has_links(source: Path) -> bool:
    return source.is_dir() or source.suffix == ".md"


def targets(source: Path, text: str) -> list[Path]:
    """The files that `text`, which is a part of `source`, links to."""
    found = [(source.parent / link).resolve() for link in LINK.findall(text)]
    for target in found:
        if not target.exists():
            sys.exit(f"{source} links to {target}, which does not exist.")
    return found


def linked_files(pages: list[Path]) -> list[Path]:
    """The further files outside docs/ that a reader can reach from the pages."""
    found = set(pages)
    unread = list(pages)
    while unread:
        source = unread.pop()
        if not has_links(source):
            continue
        for target in targets(source, markdown_of(source)):
            if target not in found and not target.is_relative_to(DOCS):
                found.add(target)
                unread.append(target)
    return sorted(found.difference(pages))


def contents() -> dict[str, list[Path]]:
    """The pages under each heading of the index.

    A page goes under the first heading that names it. The heading "Reference" also takes those of its pages that a
    task has named before.
    """
    introduction, *sections = markdown_of(INDEX).split("\n## ")
    first_pages = [INDEX, *targets(INDEX, introduction)]
    headings = dict.fromkeys(first_pages, "Start")
    for section in sections:
        heading = section.splitlines()[0]
        for page in targets(INDEX, section):
            if heading == "Reference":
                headings.pop(page, None)
            headings.setdefault(page, heading)
    for page in DOCS.rglob("*.md"):
        if page not in headings:
            sys.exit(f"{INDEX} does not list {page}.")
    parts: dict[str, list[Path]] = {}
    for page, heading in headings.items():
        parts.setdefault(heading, []).append(page)
    parts["Files of the repository"] = linked_files(list(headings))
    return parts


def empty_diagram(block: re.Match[str]) -> str:
    return f'<pre class="mermaid" data-source="{html.escape(block[1])}"></pre>'


def converted(source: Path) -> str:
    """A page with its links and diagrams adapted to the book."""
    text = markdown_of(source)
    if not has_links(source):
        return text
    folder = place_of(source).parent

    def moved(link: re.Match[str]) -> str:
        return os.path.relpath(place_of((source.parent / link[0]).resolve()), folder)

    text = LINK.sub(moved, text)
    text, diagrams = DIAGRAM.subn(empty_diagram, text)
    if diagrams:
        script = os.path.relpath("mermaid/mermaid.min.js", folder)
        text += f'\n<script src="{script}"></script>\n{FILL_DIAGRAMS}'
    return text


def main(output: Path) -> None:
    shutil.copytree(DOCS, output, ignore=shutil.ignore_patterns("*.md"))
    summary = "# Summary\n"
    for heading, pages in contents().items():
        summary += f"\n# {heading}\n\n"
        for page in pages:
            text = converted(page)
            file = output / place_of(page)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
            title = text.splitlines()[0].removeprefix("# ")
            summary += f"- [{title}]({place_of(page)})\n"
    (output / "SUMMARY.md").write_text(summary, encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
