"""From Go masters to cfs-master and back, under a writing mount."""
