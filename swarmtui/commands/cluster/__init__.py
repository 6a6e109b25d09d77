"""Reads and changes a running cluster, and waits for it. All three uses of the commands share this.

query/      resolves targets, determines health and builds listings
logs/       reads and merges task output
waiting/    waits for services, jobs and the cluster
resources/  the secrets, configs, volumes and networks that services use
services/   changes and removes existing services
"""
