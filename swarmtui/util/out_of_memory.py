"""Words the end of a program that ran out of memory, for a process, a container and a Docker swarm's task alike."""


def out_of_memory_text(limit_bytes: int) -> str:
    megabytes = limit_bytes / 1024**2
    size = f"{megabytes / 1024:.4g} GB" if megabytes >= 1024 else f"{megabytes:.4g} MB"
    return f"out of memory (limit {size})" if limit_bytes else "out of memory"
