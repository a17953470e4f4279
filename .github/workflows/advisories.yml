name: advisories
on:
  schedule:
    - cron: "17 5 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - run: |
          # shellcheck source=/dev/null
          . tools/programs.sh
          from_conda cargo-deny
          cargo-deny --workspace --all-features --locked check advisories
      - run: npm audit
