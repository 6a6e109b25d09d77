def save(master, key, value):
    """Return whether a replica has the write too."""
    _, replicas = master.pipeline(transaction=False).set(key, value).wait(1, timeout=500).execute()
    return replicas >= 1
