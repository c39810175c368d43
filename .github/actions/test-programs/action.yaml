name: Install the programs of the tests
description: Installs all that a test would be skipped without.
runs:
  using: composite
  steps:
    # .ci/install gets Traefik with micromamba.
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      run: sudo env "PATH=$PATH" .ci/install
