"""Computes the progress lines of `up` (`starting`) and `down` (`stopping`). `interpreter.progress` draws them."""
