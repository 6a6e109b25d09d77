"""Encodes objects (`codec`, made faster by `fast_converter`) and batches of `transactions` (also `one_put`)."""
