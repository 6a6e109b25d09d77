"""The `swarmtui` program.

    start            the entry point
    main             parses the command line and returns the exit code
    run_command      finds the cluster, runs the command and reports errors
    follow_ups       opens the console, a recording, a lesson or the lab after the command, with --share if asked
    for_console      runs a command in the background for the console
    lesson           runs a lesson on a temporary cluster
    lab              lists, checks or opens the lab's scripts
    lab_pages        saves the result of `lab test` as web pages
    handover         passes the command to the cluster's warm process, if there is one
    warm, warm_fork  the warm process, and its fork that runs the command
    warm_rules       which commands that fork may run

Textual is imported only when the console opens. Help reads only the command index, and imports neither trio nor attrs.
"""
