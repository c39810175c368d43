name: Set up
description: Installs Go and Node.js in the versions that the project needs, and allows the namespaces that tests use.
outputs:
  go-version:
    description: The exact version of Go.
    value: ${{ steps.go.outputs.go-version }}
runs:
  using: composite
  steps:
    - id: go
      uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        check-latest: true
        # This cache has one key for all jobs, so it would hold only what the quickest has compiled.
        cache: false
    - uses: actions/setup-node@v6
      with:
        node-version: 20
    # Ubuntu forbids unprivileged user namespaces, in which tests run the Compose recipes and released programs.
    - shell: bash
      run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
