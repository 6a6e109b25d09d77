"""Reads the cluster's state for commands, and interprets and formats it.

views                            fetches tables and status: start here
targets, running_task            resolve arguments to nodes, services and tasks
target_effects, confirmation     predict a command's effect and ask the user to confirm it
problems                         the facts for `health`, and its list of problems as JSON
quorum_advice, log_replay        how to restore a lost quorum; which managers are still starting
status_text                      the output of `status`
service_addresses                where the services are, for `up` and `status`
listings, listing_options        Docker's `ls` and `ps` tables; `container_state` adds Compose's states
filters, time_span, event_lines  `--filter`, `--since`, `--until`, and the lines of `events`
inspect_json, inspect_container  `inspect` as JSON; `pretty` formats it as text
stacks                           the error for a stack without services
port_notes, drain_losses         warnings about ports and drains
"""
