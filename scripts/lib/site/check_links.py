"""Fails if a local link, image or script of the built site leads nowhere: check_links.py FOLDER

tests/repo checks the links in Markdown, but the site has other paths, and mdBook makes its own anchors.
"""

import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and tag != "base":
                self.links.append(value)


def is_broken(link: str, file: Path, pages: dict[Path, Page]) -> bool:
    url = urlsplit(link)
    if url.scheme:
        return False
    target = (file.parent / unquote(url.path)).resolve() if url.path else file
    if url.fragment:
        return target not in pages or unquote(url.fragment) not in pages[target].anchors
    return not target.is_file()


def main(site: Path) -> None:
    pages = {file: Page(file) for file in site.rglob("*.html")}
    if not pages:
        sys.exit(f"{site} has no pages.")
    broken = [f"{file}: {link}" for file in pages for link in pages[file].links if is_broken(link, file, pages)]
    if broken:
        sys.exit("\n".join(["These links are broken:", *broken]))


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
