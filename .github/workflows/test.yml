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
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.100.1 --profile minimal && rustup default 1.100.1
      - run: cargo install --path operator/chatctl --locked --debug
      - name: Run the local quick start
        run: python3 e2e/manual/run_page.py --in-empty-directory docs/quickstart-local.md
