"""Reads a Procfile from its text."""

from swarmtui.project.cluster_file import ClusterFile, parse_project
from swarmtui.project.file_text import FileText


def procfile(text: str, **environment: str) -> ClusterFile:
    return parse_project([FileText("Procfile", text)], environment=environment, name="shop")
