# Prepares a debian:12 container for the project's scripts, which install their own packages.
# A job must first install git and check out the repository: without git, the checkout has no .git.
name: setup
description: Installs micromamba and the toolchain, and restores the compiler cache.

inputs:
  cache:
    description: The name of the cache to restore, and to save if the job succeeds. Empty means no cache.
    default: ""

runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, but the container runs as root.
    - run: git config --global --add safe.directory '*'
      shell: bash
    # If zstd appeared only later in the job, the cache would be saved in a format that no job restores.
    - run: apt-get install -y -qq --no-install-recommends bzip2 zstd
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - run: scripts/toolchain --install
      shell: bash
    - uses: actions/setup-node@v4
      with:
        node-version: 26
    # All caches of a repository share 10 GB.
    - run: printf '%s\n' "CCACHE_DIR=$HOME/.cache/ccache" CCACHE_MAXSIZE=2G >>"$GITHUB_ENV"
      shell: bash
    # A saved cache is immutable, so each commit saves a new one and restores the most recent one.
    - if: inputs.cache != ''
      uses: actions/cache@v4
      with:
        path: |
          ~/.cache/ccache
          ~/.cache/godwit-tidy
        key: compiler-${{ runner.arch }}-${{ inputs.cache }}@${{ github.sha }}
        restore-keys: compiler-${{ runner.arch }}-${{ inputs.cache }}@
