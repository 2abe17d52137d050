# Runs the parts of .ci/run side by side. This workflow passes actionlint, but has never run.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # These two run with --all.
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  part:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        all:
          - ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
        part:
          - quick
          - seeds
          - medium
          - slow 1/3
          - slow 2/3
          - slow 3/3
          - threads
          - soak
          - mutants
          - containers
        exclude:
          - { all: false, part: threads }
          - { all: false, part: soak }
          - { all: false, part: mutants }
          - { all: false, part: containers }
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests use the packages of Debian 12, and create network namespaces and containers.
    container:
      image: node:20-bookworm
      options: --init --privileged --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Give the checkout to the container's user
        run: chown -R root:root .
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: bash .ci/run ${{ matrix.all && '--all' || '' }} ${{ matrix.part }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: test-cpu-${{ strategy.job-index }}
          path: .tsbuild/test-cpu.txt
          include-hidden-files: true
          if-no-files-found: ignore
