"""A build context with ignored files."""

from pathlib import Path

FILES = {"a.log", "b.py", "src/a.log", "src/b.py", "src/deep/c.py"}
IGNORED = {
    "": "",
    "*.log": "a.log",
    "**/*.log": "a.log src/a.log",
    "**.log": "a.log src/a.log",
    "\ufeff ./src/deep/ \r\n# a.log\r\n/b.p?": "src/deep/c.py b.py",
    "*\n!src\nsrc/[^b].*": "a.log b.py src/a.log",
    "src\n! src/deep/*.py": "src/a.log src/b.py",
    "src/**\n!**/*.py\n!.swarmtui": "src/a.log src/deep/c.py",
    "!b.py\n*/*.py\nb\\.py": "b.py src/b.py",
}


def make_files(top: Path, ignored: str, *more: str) -> Path:
    for name in (*FILES, "Dockerfile", *more):
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).touch()
    (top / ".dockerignore").write_text(ignored, "utf-8")
    return top
