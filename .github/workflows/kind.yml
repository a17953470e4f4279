name: kind
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: kind-${{ github.ref }}
  cancel-in-progress: true
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      # As root, because the S3 server and Traefik run in the network namespace of a node.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" ./test --long kind
      - name: Make the cache readable
        run: sudo chown -R "$USER" ~/.cargo ~/.cache/chatcells
