"""Creates, restores and recovers the directories of a cluster's nodes."""
