name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      # As root, for the tests that mount disks and create networks. The stage `kube` needs cgroup v1, so kind.yml covers it.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" ./test check unit sim processes web
      - name: Make the cache readable
        run: sudo chown -R "$USER" ~/.cargo ~/.cache/chatcells
  long:
    strategy:
      fail-fast: false
      matrix:
        stage: [check, unit, sim, processes, web, upgrade, fuzz, release, install]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # `upgrade` builds the previous release from the history.
          fetch-depth: ${{ matrix.stage == 'upgrade' && '0' || '1' }}
      - uses: ./.github/actions/setup
        with:
          cache: long-${{ matrix.stage }}
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" "CI=$SKIPS_FAIL" ./test --long "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
          # The Kubernetes step of `upgrade` needs cgroup v1, so it is skipped on these runners.
          SKIPS_FAIL: ${{ matrix.stage != 'upgrade' }}
      - name: Make the cache readable
        run: sudo chown -R "$USER" ~/.cargo ~/.cache/chatcells
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.100.1 --profile minimal && rustup default 1.100.1
      - run: cargo build --locked
      - name: Run the local quick start
        run: python3 e2e/manual/run_page.py docs/quickstart-local.md
