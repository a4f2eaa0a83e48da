name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    runs-on: ubuntu-latest
    container: rust:1-bookworm
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
      # The log names each failing seed, which `ci/sim SEED KIND` replays.
      - run: ci/sim sweep 1000

  fuzz:
    runs-on: ubuntu-latest
    container: rust:1-bookworm
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
      - run: ci/fuzz 600 all
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failing-inputs
          path: target/fuzz/artifacts

  advisories:
    runs-on: ubuntu-latest
    container: rust:1-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: ci/deny advisories
