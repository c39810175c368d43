name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # release.yaml tests a tag before it publishes it
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90 # Without a cache, test-e2e takes over half an hour on two cores.
    strategy:
      fail-fast: false
      matrix:
        target: [test, test-slow, test-e2e, race, tidy lint, cross, vulncheck]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # upgrade tests build released commits
          persist-credentials: false
      - id: setup
        uses: ./.github/actions/setup
      # Each target compiles other packages or with other flags, so each has a cache of its own.
      - uses: actions/cache@v4
        with:
          path: ~/.cache/go-build
          key: go-build ${{ matrix.target }} ${{ steps.setup.outputs.go-version }} ${{ hashFiles('**/go.sum') }}
          restore-keys: go-build ${{ matrix.target }} ${{ steps.setup.outputs.go-version }}
      - if: startsWith(matrix.target, 'test') || matrix.target == 'race'
        uses: ./.github/actions/test-programs
      # Tests need root to mount small disks and to make namespaces.
      - run: sudo env "PATH=$PATH" "GOCACHE=$HOME/.cache/go-build" TEST_STRICT=1 make ${{ matrix.target }}
      # The later steps read the cache and the logs without root.
      - if: always()
        run: |
          mkdir -p ~/.cache/go-build
          sudo chown -R "$USER" ~/.cache/go-build .
      - if: matrix.target == 'tidy lint'
        run: scripts/page check
      - if: failure()
        uses: actions/upload-artifact@v5
        with:
          name: logs of ${{ matrix.target }}
          path: bin/test-logs
          if-no-files-found: ignore
