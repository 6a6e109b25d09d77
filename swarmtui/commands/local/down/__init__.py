"""`down`, which stops a cluster and, with --volumes, deletes its data. Start with `plan`.

facts           gathers what the plan depends on, and changes nothing
rules           reads what the command's files say about volumes
rule_choice     decides what follows from that, also if the files are invalid or missing
second_file     narrows that to what only a second file, such as test.yaml, uses
volumes         finds a cluster's volumes, and who created them
bring_down      gathers, decides, and carries the plan out
named_services  does the same for `down SERVICE`
deletion_plan   decides what is deleted with a cluster, and which record remains
deletion        deletes a cluster's data, or some of its volumes
option_steps    the steps for --timeout, --remove-orphans and --rmi; shutdown_timeout applies the first to a shutdown
report          what is about to be deleted, and what was kept; unsaved_state finds keys and secrets for that
without_cluster --rmi and --volumes in a project that has no cluster
"""
