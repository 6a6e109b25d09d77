"""The secrets, configs, volumes and networks that services use.

secrets                          reads secrets and configs, and compares them with the stored ones
files_in_project                 warns if keys or secrets had to go into the project
supplied_values                  which secrets and configs a file supplies, and which were made by hand
piped_env                        passes a `.env` that is a pipe on to the processes
declared_volumes, volume_check   compare the declared volumes with the container engine's
data_rules                       records what the files say about their data
cluster_networks, network_check  list the cluster's networks, and check the declared ones
"""
