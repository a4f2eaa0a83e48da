"""Random overlapping faults on real nodes, judged by an oracle of acknowledged writes."""
