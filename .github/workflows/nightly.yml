# Runs the simulator with seeds that no earlier night has tried. See docs/contributing/simulator.md.
name: Nightly simulation

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  simulate:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: dtolnay/rust-toolchain@stable
      # The program prints the command that replays each failure. It holds at this commit, because code changes runs.
      - name: Run new seeds, within and beyond the fault model
        shell: bash
        run: |
          first=$((GITHUB_RUN_NUMBER * 100000))
          simulate() { cargo run --locked --release -p aurora-sim -- --keep-going "$@" | tee -a simulation.log; }
          echo "git checkout $GITHUB_SHA" | tee simulation.log
          status=0
          simulate --seeds "$first..$((first + 10000))" || status=1
          simulate --seeds "$first..$((first + 1000))" --beyond || status=1
          exit $status
      - name: Show how to replay the failures
        if: failure()
        run: |
          { echo '```'; grep -E '^git checkout|^FAILED|cargo run' simulation.log; echo '```'; } | tee -a "$GITHUB_STEP_SUMMARY"
