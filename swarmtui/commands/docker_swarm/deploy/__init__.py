"""`stack deploy` on a real Docker swarm. Start with `command`.

translation    converts a project's files for Docker Swarm; `export` prints the result for `stack config`
unnamed_settings  refuses an override file or a `.env` that nobody has named, and a variable that is not set
prepare        runs all the checks, before anything is changed
inputs         what those checks read
draft          their first step, which completes the stack file
settled_specs  their second, which asks docker for the specs
plan, images   what a deploy checks first
checks         the settings that Docker would silently ignore
secrets        the secrets and configs that a deploy creates
migrations     the checks of migrations, and who has the new release after a failure
volumes        the labels and constraints that keep services with their data
naming         asks for the node of a volume that nothing shows
first_tasks    records the nodes and images that only the new tasks show
ports          the label that makes Docker apply new ports
preview, diff  the specs that a deploy would post, and how they differ from the swarm's
report         that diff as text and JSON
unchanged      the services that are not sent
send           gives the services to the docker command
ordered        sends the stages and waits for them (`stages`: their order; `gate`: when the next may be sent)
release        whether someone else has sent another release, or this one, in the meantime
starts         whether the program of a task that is not healthy yet has started
wait           the wait after a deploy (`stack_poll`: what it reads)
result         the last line of that wait, for scripts
exits          the output and the health check of a task that made it fail
"""
