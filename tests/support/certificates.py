from pathlib import Path
from tempfile import TemporaryDirectory

from swarmtui.wire.certificates import Identity, read_identity


def identity_of_pem(pem: bytes) -> Identity:
    with TemporaryDirectory() as directory:
        file = Path(directory) / "own.pem"
        file.write_bytes(pem)
        return read_identity(file)
