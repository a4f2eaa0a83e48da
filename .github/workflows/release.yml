name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    container:
      image: rust:1-bookworm
      # ci/unpacked needs namespaces and mounts.
      options: --privileged
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      # Otherwise git refuses the checkout, and the program does not know its commit.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ci/dist
      - name: The tag names the program's version
        run: test "v$(target/release/cfs-master -v | sed 's/.* //')" = "$GITHUB_REF_NAME"
      - run: ci/unpacked target/dist/*.tar.gz
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: target/dist

  draft:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
      - run: gh release create "$GITHUB_REF_NAME" --draft --repo "$GITHUB_REPOSITORY" --notes "See CHANGELOG.md." -- *
        env:
          GH_TOKEN: ${{ github.token }}
