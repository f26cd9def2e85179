# Runs the tests that are too slow for every push. The work is split, because GitHub stops a job
# after six hours. A job that fails uploads its logs and failing inputs.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  list-stages:
    runs-on: ubuntu-24.04
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: |
          stages=$(bash scripts/test --list | jq -Rnc '[inputs]')
          echo "stages=$stages" >>"$GITHUB_OUTPUT"

  # One job for each stage of `scripts/test all`. The stage `release` builds and installs the release.
  stage:
    needs: list-stages
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list-stages.outputs.stages) }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --init --privileged --shm-size 2g
    timeout-minutes: 350
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
        with:
          cache: stage-${{ matrix.stage }}
      - run: scripts/test ${{ matrix.stage }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: stage-${{ matrix.stage }}
          path: |
            build/test-results
            build/fuzzed

  fresh-seeds:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --init
    timeout-minutes: 350
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
        with:
          cache: fresh-seeds
      - run: scripts/setup --test
      - id: swarm
        run: scripts/swarm --fresh 5000 2>&1 | tee swarm.log
      - if: ${{ !cancelled() && steps.swarm.outcome == 'failure' }}
        uses: actions/upload-artifact@v4
        with:
          name: fresh-seeds
          path: swarm.log

  fuzz:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --init
    timeout-minutes: 350
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
        with:
          cache: fuzz
      - run: scripts/fuzz --seconds 600
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: fuzz
          path: build/fuzzed

  # A surviving mutant takes ten minutes, so each job runs only a share of the mutants.
  mutants:
    strategy:
      fail-fast: false
      matrix:
        share: [0, 1, 2, 3, 4, 5]
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --init
    timeout-minutes: 350
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
        with:
          cache: mutants
      - run: scripts/setup --test
      - name: Run the mutants
        working-directory: tests/sim
        run: |
          python3 -B -c 'import mutants; print(*mutants.NAMES[${{ matrix.share }}::${{ strategy.job-total }}])' |
            xargs --no-run-if-empty ./mutants.py 2>&1 | tee "$GITHUB_WORKSPACE/mutants.log"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: mutants-${{ matrix.share }}
          path: mutants.log
