# SPDX-License-Identifier: Apache-2.0
"""Write the input of MkDocs for `make html`: python3 scripts/site_source.py DIRECTORY.

The Markdown pages keep their paths, so their links work as in the repository. mandoc converts each manual page, and
every mention such as paxctl(1) becomes a link. The navigation follows docs/README.md.
"""
import html
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Dict, List, Match

SOURCE_DIRECTORIES = "docs lib shm net tools bench tests".split()
MENTION = r"([\w.-]+)\(([1-8])\)"
LINK = r"\]\(([^)#:]+)(?:#[^)]*)?\)"


def names_of_pages() -> Dict[str, Path]:
    """Map "paxshm_unlock.3" to the manual page that describes it."""
    pages = {}
    for page in sorted(Path("docs").glob("*.[1-8]")):
        for name in [page.stem] + subprocess.check_output(["scripts/man-names", str(page)], text=True).split():
            pages[name + page.suffix] = page
    return pages


PAGES = names_of_pages()


def link_mentions(page: Path, text: str) -> str:
    def link(found: Match[str]) -> str:
        target = PAGES.get(f"{found[1]}.{found[2]}")
        return f"[{found[0]}]({os.path.relpath(target, page.parent)}.md)" if target else found[0]

    # The first three alternatives match code and existing links, which stay as they are.
    return re.sub(rf"{MENTION}|^    .*$|`[^`]*`|\[[^]]*\]\([^)]*\)", link, text, flags=re.MULTILINE)


def convert_manual_page(page: Path) -> str:
    def link(found: Match[str]) -> str:
        target = PAGES.get(f"{found[1]}.{found[2]}")
        return f'<a href="{target.name}.html">{found[0]}</a>' if target else found[0]

    def heading(found: Match[str]) -> str:  # in Markdown, so that it appears in the navigation
        title = " ".join(html.unescape(re.sub("<[^>]*>", "", found[2])).split())
        return f"\n\n{'#' * (int(found[1]) + 1)} {title}\n\n"

    text = subprocess.check_output(["mandoc", "-Thtml", "-Ofragment", str(page)], text=True)
    text = text[text.index("<section"):text.rindex("</section>")]
    text = re.sub(r'</?section[^>]*>|<p class="Pp"></p>|<dt></dt>', "", text)
    text = re.sub(r'<a class="permalink"[^>]*>(.*?)</a>', r"\1", text, flags=re.DOTALL)
    text = re.sub(r"<h([12]) .*?>(.*?)</h\1>", heading, text, flags=re.DOTALL)
    text = re.sub(r"<b>([\w.-]+)</b>\(([1-8])\)", link, text)
    text = re.sub(r"<pre>(.*?)</pre>", r"<pre><code>\1</code></pre>", text, flags=re.DOTALL)
    return f"# {page.stem}({page.suffix[1:]})\n{text}"


def navigation(index: str) -> List[object]:
    sections: List[object] = [{"paxshm": "README.md"}, {"All pages": "docs/README.md"}]
    for section in index.split("\n## ")[1:]:
        links = re.findall(r"\]\(([^)]*\.md)\)", section)
        sections.append({section.splitlines()[0]: [os.path.normpath(f"docs/{target}") for target in links]})
    return sections


def main(out: Path) -> None:
    source = out / "source"
    shutil.rmtree(source, ignore_errors=True)
    pages = [*Path().glob("*.md"), *(page for name in SOURCE_DIRECTORIES for page in Path(name).rglob("*.md"))]
    for page in pages:
        (source / page).parent.mkdir(parents=True, exist_ok=True)
        (source / page).write_text(link_mentions(page, page.read_text("utf-8")), "utf-8")
    for page in pages:  # pictures, examples and other files to which a page links
        for target in re.findall(LINK, page.read_text("utf-8")):
            if not target.endswith(".md"):
                shutil.copy(page.parent / target, source / page.parent / target)
    for page in set(PAGES.values()):
        (source / f"{page}.md").write_text(convert_manual_page(page), "utf-8")
    (out / "mkdocs.yml").write_text(json.dumps({  # JSON is YAML
        "site_name": "paxshm", "docs_dir": "source", "site_dir": "site", "use_directory_urls": False,
        "theme": {"name": "readthedocs", "highlightjs": False},
        "nav": navigation((source / "docs/README.md").read_text("utf-8")),
    }))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
