"""Reaches the engine of an ssh context with one login, through OpenSSH's connection sharing.

A *login* is an authenticated connection to the server. It carries *sessions*, each of which runs one remote command.
Docker logs in for each of its connections, and a firewall rule such as `ufw limit ssh` refuses the sixth login in 30 s.

    target   the context's URL and the user's ssh settings, as arguments for ssh
    login    the process that holds one login
    sharing  chooses the login for a session, and decides when to log in again
    unshared paces the logins of an ssh that cannot share one
"""
