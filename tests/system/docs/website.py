"""Build the manual as a site with search, in `build/site/html`: `python -m tests.system.docs.website [--serve]`.

The pages are the Markdown files of `docs/`, and the navigation is the index in `docs/README.md`. A source
file that a page links to becomes a page too, so the site needs no address of the repository. A broken link fails the
build. A link to a scene of the lab leads to its saved page, which is embedded if the link is a paragraph of its own.
Needs the extra `docs`, and npm for the libraries of the search.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tomllib
from functools import cache
from pathlib import Path, PurePosixPath

import tomli_w
import watchfiles

from swarmtui.console.share.saved_page import SavedPage
from swarmtui.console.theming import load_themes
from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.saved import COLUMNS, saved_steps
from swarmtui.lab.script import parse_script
from tests.system.docs.search.files import add_search

ROOT = Path(__file__).parents[3]
BUILD = ROOT / "build/site"
SETTINGS = Path(__file__).with_name("website.toml")
SOURCES = "source"  # the site's folder for the linked files that are not part of the manual
SCENE_SUFFIX = ".lab"
SCENE_PARAGRAPH = re.compile(r"(?<=\n\n)\[(.*)\]\((\S*scenes/[\w-]+\.html)\)$", re.MULTILINE)
PICTURE_SUFFIXES = (".png", ".gif", ".svg")
LINK_TARGET = re.compile(r"(?<=\]\()(?!https?://|#)[^)#\s]+")
HEADING = re.compile(r"(##+) (.*)")
ENTRY = re.compile(r"(?:-|\d+\.) \[(.*?)\]\((.*?)\)")
TABLE_ROW = re.compile(r"^\|.*", re.MULTILINE)
CODE = re.compile(r"`[^`]*`")
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n"
# A user's search should not lead to these files and folders.
FOR_CONTRIBUTORS = ("docs/internals/architecture.md", "docs/internals/contributing.md", "tests", "swarmtui")
ASSETS = ("website.css", "website.js")
TERM_ROW = re.compile(r"^\| (.*?) \| (.*) \|$", re.MULTILINE)
TERM_TABLE_HEAD = re.compile(r"^\|.*\n\|---\|---\|\n", re.MULTILINE)
REPOSITORY = "the repository that you cloned"  # on the site, these words become a link if the checkout has a remote
REMOTE = re.compile(
    r"(?:(?:https|ssh)://(?:[^/]*@)?|[\w.-]+@)(?P<host>[\w.-]+)(?::\d+/|[:/])(?P<path>[\w./-]+?)(?:\.git)?/?"
)
PAGES_OF_TERMS = ("glossary.md", "how-do-i.md")


def navigation(index: str) -> list[dict]:
    """Return a section for each heading of the index, with a page for each list item that begins with a link."""
    open_sections: list[list[dict]] = [[{"Overview": "README.md"}]]
    for line in index.splitlines():
        if heading := HEADING.match(line):
            depth = len(heading[1]) - 1
            section: list[dict] = []
            open_sections[depth - 1].append({heading[2]: section})
            open_sections[depth:] = [section]
        elif entry := ENTRY.match(line):
            open_sections[-1].append({entry[1]: entry[2]})
    return open_sections[0]


def place_in_site(path: Path, root: Path) -> PurePosixPath:
    if path.is_relative_to(root / "docs") and path.suffix in (".md", *PICTURE_SUFFIXES):
        return PurePosixPath(path.relative_to(root / "docs"))
    if path.suffix == SCENE_SUFFIX:
        return PurePosixPath("scenes", f"{path.stem}.html")
    # The generator would hide a name that begins with a dot, and take a README for its folder's index.
    name = str(path.relative_to(root)).lstrip(".").replace("/", "-")
    return PurePosixPath(SOURCES, f"{name}.md")


def linked_files(page: Path) -> list[Path]:
    """Return the files and folders that a page links to. Exits if one is missing."""
    files = [(page.parent / target).resolve() for target in LINK_TARGET.findall(page.read_text())]
    for file in files:
        if not file.exists():
            sys.exit(f"{page}: broken link: {file} does not exist")
    return files


def with_site_links(page: Path, root: Path) -> str:
    def in_site(target: re.Match) -> str:
        file = (page.parent / target[0]).resolve()
        return os.path.relpath(place_in_site(file, root), place_in_site(page, root).parent)

    text = LINK_TARGET.sub(in_site, page.read_text())
    return SCENE_PARAGRAPH.sub(r'\g<0>\n\n<iframe class="scene" src="\2" title="\1" loading="lazy"></iframe>', text)


@cache
def scene_page(name: str, script: str) -> bytes:
    page = SavedPage(name, COLUMNS, load_themes().themes[0])
    for step in saved_steps(LabRun(parse_script(name, script))):
        page.add(step)
    return page.text().encode()


def with_plain_pipes(text: str) -> str:
    """GitHub needs a backslash before a pipe in a table's code, where the generator would show that backslash."""

    def in_row(row: re.Match) -> str:
        return CODE.sub(lambda code: code[0].replace("\\|", "|"), row[0])

    return TABLE_ROW.sub(in_row, text)


def with_terms_as_headings(page: str) -> str:
    """The search ranks headings first, and links only to them."""
    return TERM_ROW.sub(r"### \1\n\n\2\n", TERM_TABLE_HEAD.sub("", page))


def repository_address(remote: str) -> str | None:
    """Return the web address for the URL of a Git remote, without a login. A path on this machine has none."""
    found = REMOTE.fullmatch(remote)
    return found and f"https://{found['host']}/{found['path']}"


def with_repository(page: str, root: Path) -> str:
    origin = subprocess.run(["git", "remote", "get-url", "origin"], cwd=root, capture_output=True, text=True)
    address = repository_address(origin.stdout.strip())
    return page.replace(REPOSITORY, f"[its repository]({address})") if address else page


def listing(file: Path) -> str:
    return f"`````{file.suffix[1:]}\n{file.read_text()}`````\n"


def source_page(path: Path, root: Path) -> str:
    """Return a page that shows a file, or each file of a folder."""
    title = f"{NOT_SEARCHED}# `{path.relative_to(root)}`\n"
    if path.is_file():
        return f"{title}\n{listing(path)}"
    files = sorted(file for file in path.iterdir() if file.is_file())
    return title + "".join(f"\n## `{file.name}`\n\n{listing(file)}" for file in files)


def content_in_site(path: Path, root: Path) -> bytes:
    if path.suffix in PICTURE_SUFFIXES:
        return path.read_bytes()
    if path.suffix == SCENE_SUFFIX:
        return scene_page(path.stem, path.read_text())
    if path.name in PAGES_OF_TERMS:
        return with_terms_as_headings(with_site_links(path, root)).encode()
    if path.suffix == ".md":
        for_contributors = any(path.is_relative_to(root / place) for place in FOR_CONTRIBUTORS)
        header = NOT_SEARCHED if for_contributors else ""
        page = with_plain_pipes(with_site_links(path, root))
        if REPOSITORY in page:
            page = with_repository(page, root)
        return (header + page).encode()
    return source_page(path, root).encode()


def write_if_changed(file: Path, content: bytes) -> None:
    """Leave an equal file alone, so that the server rebuilds only what was edited."""
    if not file.exists() or file.read_bytes() != content:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)


def prepare(root: Path, build: Path) -> Path:
    """Copy the pages and all that they link to into `build`, and return the generator's settings file."""
    pending = list((root / "docs").rglob("*.md"))
    copied = set()
    while pending:
        file = pending.pop()
        if file in copied:
            continue
        copied.add(file)
        if file.suffix == ".md":
            pending += linked_files(file)
        write_if_changed(build / "pages" / place_in_site(file, root), content_in_site(file, root))
    for name in ASSETS:
        write_if_changed(build / "pages" / name, SETTINGS.with_name(name).read_bytes())

    settings = tomllib.loads(SETTINGS.read_text())
    settings["project"]["nav"] = navigation(with_site_links(root / "docs/README.md", root))
    settings_file = build / "zensical.toml"
    write_if_changed(settings_file, tomli_w.dumps(settings).encode())
    return settings_file


def generator(action: str, settings_file: Path) -> list[str]:
    return [sys.executable, "-m", "zensical", action, "--config-file", str(settings_file)]


def build_site(root: Path, build: Path) -> int:
    """Return the generator's exit code, which is not 0 if a link or its anchor is broken."""
    add_search(build)
    return subprocess.run([*generator("build", prepare(root, build)), "--strict"]).returncode


def serve_site(root: Path, build: Path) -> None:
    add_search(build)
    with subprocess.Popen(generator("serve", prepare(root, build))) as server:
        try:
            for _ in watchfiles.watch(root / "docs", raise_interrupt=False):
                prepare(root, build)
        finally:
            server.terminate()


def main() -> int:
    parser = argparse.ArgumentParser(description="Build the manual as a site, in build/site/html.")
    parser.add_argument("--serve", action="store_true", help="serve it on localhost:8000, and follow edits")
    options = parser.parse_args()
    shutil.rmtree(BUILD, ignore_errors=True)
    if options.serve:
        serve_site(ROOT, BUILD)
        return 0
    return build_site(ROOT, BUILD)


if __name__ == "__main__":
    sys.exit(main())
