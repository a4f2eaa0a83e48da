"""One seeded random sequence of packets, sent to real and fake data nodes alike."""
