# SPDX-License-Identifier: Apache-2.0
#
# Runs .ci/run, which installs what it needs and then runs make check-ci. Then it publishes the manual.
name: check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    # Debian 12 has the versions of the linters that the sources are checked with. The tests make namespaces and mounts,
    # and need an init that reaps orphans.
    container:
      image: debian:12
      options: --privileged --init --shm-size 4g
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases from the history
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
        env:
          RHEL8: optional # this image has no micromamba, so the log says that RHEL 8's toolchain was not tried

  # The repository's settings must name GitHub Actions as the source of Pages.
  manual:
    needs: check
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    permissions:
      contents: read
      pages: write
      id-token: write
    concurrency: pages
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v4
      - run: sudo apt-get update && sudo scripts/deps html && make html
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build/html/site
      - id: deploy
        uses: actions/deploy-pages@v4
