#!/bin/sh
# A credential helper for docker_logins.py. The end of the link's name says which variable has the answer.
read -r server
exec printenv "SWARMTUI_LOGIN_${0##*-}"
