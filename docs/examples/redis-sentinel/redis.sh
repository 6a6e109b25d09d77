cd "$SWARMTUI_TASK_DIR"
exec redis-server --bind 127.0.0.1 --port "$PORT" --repl-diskless-sync-delay 0 --replica-announce-port "$@"
