"""The `stack` commands on a local cluster, and the reading of a stack's files for a Docker swarm.

files             selects a stack's files, and reads them for a local cluster
deploy            `stack deploy`
removal           `stack rm`
translation       converts the files for Docker Swarm
unnamed_settings  refuses an override file or a `.env` that nobody has named, and a variable that is not set
export            `stack config`
"""
