"""The steps of `up`, from a project's files to a healthy cluster."""
