#!/usr/bin/env bash
# Runs make targets in order, stops at the first that fails, and prints the time that each one took.
set -uo pipefail

summary=
status=0
for step in "$@"; do
  began=$SECONDS
  make "$step" || status=$?
  summary+=$(printf '%-12s %5d s' "$step" $((SECONDS - began)))
  if ((status)); then
    summary+=$'  FAILED\n'
    break
  fi
  summary+=$'\n'
done
printf '\n%s%-12s %5d s\n' "$summary" total "$SECONDS"
exit "$status"
