"""A client for the container engine (Docker or Podman): its address, API, registry logins and labels."""
