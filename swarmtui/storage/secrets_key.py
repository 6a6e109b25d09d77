"""The key that encrypts secrets before they enter the log: AES-256-GCM, with each value bound to its record's ID.

The file holds 32 random bytes and their SHA-256, so that a damaged key is not mistaken for a different one.
"""

from __future__ import annotations

import hashlib
import hmac
import os
from pathlib import Path

import attrs
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

KEY_FILE = "secrets.key"
KEY_BYTES = 32
NONCE_BYTES = 12


@attrs.frozen
class SecretsKey:
    _random: bytes = attrs.field(factory=lambda: os.urandom(KEY_BYTES), repr=False)

    @classmethod
    def decode(cls, data: bytes) -> SecretsKey | None:
        """Return the key that a file's bytes hold, or None if their checksum does not match."""
        key = cls(data[:KEY_BYTES])
        return key if key.encode() == data else None

    @classmethod
    def read(cls, directory: Path) -> SecretsKey | None:
        """Read the key in a directory, or return None if it is missing or damaged. Raises OSError on other errors."""
        try:
            return cls.decode((directory / KEY_FILE).read_bytes())
        except (FileNotFoundError, NotADirectoryError):
            return None

    def encode(self) -> bytes:
        return self._random + hashlib.sha256(self._random).digest()

    def encrypt(self, id: str, value: bytes | bytearray) -> bytes:
        nonce = os.urandom(NONCE_BYTES)
        return nonce + self._cipher().encrypt(nonce, value, id.encode())

    def decrypt(self, id: str, data: bytes) -> bytes | None:
        """Decrypt a value, or return None if it was encrypted with another key or for another record."""
        try:
            return self._cipher().decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], id.encode())
        except (InvalidTag, ValueError):
            return None

    def fingerprint(self, name: str, value: bytes | bytearray) -> str:
        """Return a keyed hash of a secret's name and value. Without the key, guesses cannot be checked against it."""
        return hmac.digest(self._derive_key(f"fingerprint of {name.lower()}"), value, "sha256").hex()

    def _cipher(self) -> AESGCM:
        return AESGCM(self._derive_key("encryption"))

    def _derive_key(self, purpose: str) -> bytes:
        return hmac.digest(self._random, purpose.encode(), "sha256")
