# SPDX-License-Identifier: Apache-2.0
"""Check the site of `make html`: every link leads to a file of the site, and to an anchor that is there."""
import sys
from html.parser import HTMLParser
from pathlib import Path
from typing import List, Optional, Set, Tuple
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: Set[Optional[str]] = {""}
        self.links: Set[str] = set()
        self.feed(path.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: List[Tuple[str, Optional[str]]]) -> None:
        self.anchors.update(value for name, value in attrs if name == "id")
        if tag in ("a", "img"):
            self.links.update(value for name, value in attrs if name in ("href", "src") and value)


site = Path(sys.argv[1]).resolve()
pages = {path: Page(path) for path in site.rglob("*.html") if path.name != "404.html"}
faults = [f"{path.name}: no page" for path in Path("docs").glob("*.[1-8]")
          if site / "docs" / f"{path.name}.html" not in pages]
for path, page in pages.items():
    for url in (urlsplit(link) for link in page.links if not urlsplit(link).scheme):
        target = (path.parent / unquote(url.path)).resolve() if url.path else path
        if not target.is_file() or (target in pages and url.fragment not in pages[target].anchors):
            faults.append(f"{path.relative_to(site)}: {url.geturl()} leads nowhere")
sys.exit("\n".join(faults) or 0)
