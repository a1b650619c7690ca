"""One module for each trial, with `prepare()` and `run(trial, cluster)`."""
