"""What every task has, whether process or container: directory, environment, ports, secrets and output."""
