"""`python -m tests.system.fuzz TARGET [--seconds S]`: run coverage-guided fuzzing on a target, or list the targets.

This needs `pip install atheris` (Linux, CPython). A failing input is written to the corpus folder. Copy it to
`tests/system/fuzz/found/TARGET-description` to make it a regression test.
"""

import argparse
import sys
import tempfile
from pathlib import Path

SECONDS_DEFAULT = 60


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.system.fuzz", description=__doc__.splitlines()[0])
    parser.add_argument("target", nargs="?")
    parser.add_argument("--seconds", type=int, default=SECONDS_DEFAULT)
    parser.add_argument("--corpus", type=Path, help="kept between runs; a temporary folder without it")
    options = parser.parse_args()
    try:
        import atheris
    except ImportError:
        print("atheris is not installed: pip install atheris", file=sys.stderr)
        return 1
    with atheris.instrument_imports(include=["swarmtui"]):
        from tests.system.fuzz.targets import TARGETS
    if options.target not in TARGETS:
        print("targets:", " ".join(TARGETS))
        return 0 if options.target is None else 2
    target = TARGETS[options.target]
    corpus = options.corpus or Path(tempfile.mkdtemp(prefix=f"swarmtui-fuzz-{target.name}-"))
    corpus.mkdir(parents=True, exist_ok=True)
    for number, seed in enumerate(target.seeds()):
        (corpus / f"seed-{number}").write_bytes(seed)
    arguments = [sys.argv[0], str(corpus), f"-max_total_time={options.seconds}", f"-artifact_prefix={corpus}/failed-"]
    atheris.Setup(arguments, target.run)
    atheris.Fuzz()
    return 0


if __name__ == "__main__":
    sys.exit(main())
