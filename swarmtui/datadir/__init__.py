"""The files in a cluster's `.swarmtui/` directory, shared by the host, the client and commands.

layout, files                the paths of all files, and helpers to read and write them
manifest_file                `cluster.json`: the cluster's settings and local nodes
host_info, host_lock         which host serves the directory; process_identity recognises its process
directory_identity           whether the directory was moved or copied; directory_id identifies a directory
cluster_records, removal     what is remembered of a cluster when the directory is deleted, and deleting it
built_images                 which project directory built the image of a name
volume_lock                  keeps `down --volumes` from deleting what a `run` is using
credentials, certificates    loading and renewing certificates
task_copies                  the copies of private files for tasks that run as another user
secrets_keys                 the key that encrypts secrets, the log and backups
unsealed_state               encrypts the backup of a cluster that runs an earlier release
private_files                the directory outside the project that holds certificates, keys and the tasks' files
members                      whether a manager was removed from the cluster
temporary_clusters           the clusters that `swarmtui.start` runs for a project
old_port_uses                the connections to the development cluster that came from such a cluster, or may have
port_watchers                the ports at which a cluster refuses another checkout's tasks
markers/                     decisions that pass between commands, the host and agents outside Raft
output_link                  finds a cluster's output directory
output_directory, scratch    where task output and temporary files go; user_state is the per-user directory
"""
