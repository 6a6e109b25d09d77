"""The options of `service create` and `service update`."""
