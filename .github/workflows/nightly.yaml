name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        target: [test test-slow BINNACLE_BULK=1, test-e2e BINNACLE_BULK=1, race BINNACLE_BULK=1, test-truth, test-group, test-net, test-power, test-remote, drill-distributed drill-regions, dist test-dist, sim, fuzz, vulncheck]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/test-programs
      - run: sudo apt-get install -y iproute2 iptables debootstrap debian-archive-keyring systemd-container
      # The fault suites need root for network namespaces and loop devices.
      - run: sudo env "PATH=$PATH" TEST_STRICT=1 make ${{ matrix.target }}
  krakend:
    name: the tests with ${{ matrix.image }}
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        # These are the oldest and the newest version of docs/reference/senders.md. KrakenD's makers published
        # the older one under their former name.
        image: ["devopsfaith/krakend:2.6.1", "krakend:2.13"]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/test-programs
      # The images are Alpine's, so the program needs musl outside them.
      - run: sudo apt-get install -y musl
      - env:
          IMAGE: ${{ matrix.image }}
        run: |
          mkdir -p bin
          docker run --rm --entrypoint sh "$IMAGE" -c 'cat "$(command -v krakend)"' >bin/krakend
          chmod +x bin/krakend
      - run: sudo env "PATH=$PATH" TEST_STRICT=1 make --keep-going test test-slow test-e2e BINNACLE_KRAKEND="$PWD/bin/krakend"
      - if: failure()
        run: sudo chown -R "$USER" bin
      - if: failure()
        uses: actions/upload-artifact@v5
        with:
          name: logs of KrakenD ${{ strategy.job-index }}
          path: bin/test-logs
          if-no-files-found: ignore
  stress:
    name: make stress ALL=1
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/test-programs
      - run: make stress ALL=1
      - if: failure()
        uses: actions/upload-artifact@v5
        with:
          name: logs of stress
          path: bin/test-logs
          if-no-files-found: ignore
