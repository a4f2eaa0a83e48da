"""Tests of the master with the real CubeFS v3.5.3 programs. See docs/internals/cluster-tests.md."""
