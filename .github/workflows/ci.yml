# Runs .ci/run for every push to a branch and for every pull request.
name: ci

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  # The README's two commands on Ubuntu, as a user with sudo.
  ubuntu:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: sudo env PATH="$PATH" scripts/toolchain --install
      - run: scripts/demo
      - run: scripts/test

  test:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The tests create namespaces and mounts, and Chromium needs shared memory.
      options: --init --privileged --shm-size 2g
    timeout-minutes: 90 # .ci/run stops its optional stages at minute 75.
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The order of the stages depends on the history.
      - uses: ./.github/actions/setup
        with:
          cache: ci
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results
          path: build/test-results
