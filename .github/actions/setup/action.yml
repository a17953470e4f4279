name: Set up
description: Installs Rust, Node.js, Python, Java, Maven and micromamba, and restores the build cache of ./test.
inputs:
  cache:
    description: Distinguishes the caches of jobs that build different things.
    default: default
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
    # The runner's own Maven can be older than sdk/kotlin/pom.xml allows.
    - name: Install Maven
      shell: bash
      env:
        VERSION: 3.10.3
        SHA512: 7d3df2acfb4fd2a6e0e2bd19509e336484cc7c205e6c26bdba4cf5656a6513ee64d97e8de0350eb484b8e905c9b4b0058b9a14086293fed788599b593a3c16ff
      run: |
        cd "$RUNNER_TEMP"
        curl --fail --silent --show-error --location --retry 3 --output maven.tar.gz \
          "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$VERSION/apache-maven-$VERSION-bin.tar.gz"
        sha512sum --check <<<"$SHA512  maven.tar.gz"
        tar -xzf maven.tar.gz
        echo "$RUNNER_TEMP/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cargo/registry
          ~/.cache/chatcells
        key: ${{ github.workflow }}-${{ inputs.cache }}-${{ runner.arch }}-${{ hashFiles('Cargo.lock', 'tools/*') }}
        restore-keys: ${{ github.workflow }}-${{ inputs.cache }}-${{ runner.arch }}-
