"""What all trials share: installation, processes, the cluster and its faults."""
