"""`up`, from a project's files to a healthy cluster. Start with `plan`, which says what it does and when it refuses.

facts, engine_facts    gather what the plan depends on, and change nothing
file_options           applies --scale and --timing to the file, and checks the services that options name
checkouts              decides which checkout of a project gets Docker Compose's volumes
bring_up               gathers, decides, and carries the plan out: detached, in the foreground or behind the console
create, apply          the steps before the host starts, and the call of `commands.apply` once there is a leader
result                 the problems and the last line that `up` prints
upgrade                restarts a cluster that runs an older version
take_back, taken_names,
demo_port              the longer of those steps
foreground, hints      `up --foreground`, and advice about the user's shell
followed_host          tells `up --foreground` that its cluster has stopped
differences            reports the settings and nodes in the file that `up` does not apply
shell_changes          warns of shell variables that the processes of a running cluster do not get
"""
