name: Set up
description: Installs Rust, Node.js, Python, Java and micromamba, and restores the build cache of ./test.
runs:
  using: composite
  steps:
    - run: rustup toolchain install 1.100.1 --profile minimal --component rustfmt,clippy && rustup default 1.100.1
      shell: bash
    - uses: actions/setup-node@v4
      with:
        node-version: 26
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cargo/registry
          ~/.cache/chatcells
        key: ${{ github.workflow }}-${{ runner.arch }}-${{ hashFiles('Cargo.lock', 'tools/*') }}
        restore-keys: ${{ github.workflow }}-${{ runner.arch }}-
