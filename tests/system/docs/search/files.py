"""The files that the site needs for its search: ours, and two libraries from the npm registry."""

import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).parent
OURS = ("dialog.css", "dialog.js", "ranking.js")
LIBRARIES = {"minisearch.js": "minisearch/dist/es/index.js", "stemmer.js": "stemmer/index.js"}
LICENCES = {"minisearch-licence.txt": "minisearch/LICENSE.txt", "stemmer-licence.txt": "stemmer/license"}
INSTALL_TIMEOUT_S = 300


def add_search(build: Path) -> None:
    """Add the search to the pages in `build`, and replace the theme's dialog."""
    if shutil.which("npm") is None:
        sys.exit("The site's search needs npm. Install Node.js, and try again.")
    target = build / "pages/search"
    target.mkdir(parents=True, exist_ok=True)
    shutil.copy(HERE / "package.json", build)
    install = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"]
    subprocess.run(install, cwd=build, check=True, timeout=INSTALL_TIMEOUT_S)

    for name, source in (LIBRARIES | LICENCES).items():
        shutil.copy(build / "node_modules" / source, target / name)
    for name in OURS:
        shutil.copy(HERE / name, target)
    partials = build / "theme/partials"
    partials.mkdir(parents=True, exist_ok=True)
    shutil.copy(HERE / "dialog.html", partials / "search.html")
