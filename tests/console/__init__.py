"""Tests and a benchmark of the console, in Chromium. `ci/views` and `ci/measure` run them."""
