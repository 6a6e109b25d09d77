cd "$SWARMTUI_TASK_DIR"
cat > sentinel.conf <<END
bind 127.0.0.1
port $PORT
sentinel announce-port $1
sentinel monitor main 127.0.0.1 6201 2
sentinel down-after-milliseconds main 2000
sentinel failover-timeout main 5000
END
exec redis-server sentinel.conf --sentinel
