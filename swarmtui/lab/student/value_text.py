"""Shows the value of one of a student's variables in a short line."""

import reprlib


class _ValueText(reprlib.Repr):
    def repr_instance(self, x: object, level: int) -> str:
        """Show a plain object's attributes. Its default text has only its address, which differs in every run."""
        if type(x).__repr__ is not object.__repr__:
            return super().repr_instance(x, level)
        attributes = getattr(x, "__dict__", {}) if level > 0 else {}
        shown = ", ".join(f"{name}={self.repr1(value, level - 1)}" for name, value in attributes.items())
        return f"{type(x).__name__}({shown or '…'})"


value_text = _ValueText(maxlevel=3, maxdict=8, maxlist=8, maxset=8, maxstring=60, maxother=60).repr
