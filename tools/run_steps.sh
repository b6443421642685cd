#!/usr/bin/env bash
# Runs make targets in order, stops at the first that fails, and prints the time that each one took.
#
# An argument "a,b+c" runs a and then b, side by side with c. Both sides run to their end or their first failure.
# The output of the second side is printed after that of the first, so that they do not mix.
set -uo pipefail

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Runs comma-separated targets, and appends their times to a file.
run_side() {
  local steps=$1 times=$2 note=${3:-} step began status=0
  for step in ${steps//,/ }; do
    began=$SECONDS
    make "$step" || { status=$?; note+='  FAILED'; }
    printf '%-12s %5d s%s\n' "$step" $((SECONDS - began)) "$note" >>"$times"
    ((status == 0)) || break
  done
  return "$status"
}

run_both_sides() {
  local first=$1 second=$2 status=0
  echo "Running $second in the background; its output follows that of ${first//,/, }."
  # A pipeline keeps both sides in the foreground. A job started with & would ignore Ctrl-C.
  run_side "$second" "$work/second" "  beside ${first//,/, }" >"$work/output" 2>&1 |
    run_side "$first" "$work/times" || status=$?
  cat "$work/output"
  cat "$work/second" >>"$work/times"
  rm "$work/second"
  return "$status"
}

status=0
for stage in "$@"; do
  if [[ $stage == *+* ]]; then
    run_both_sides "${stage%%+*}" "${stage#*+}" || status=$?
  else
    run_side "$stage" "$work/times" || status=$?
  fi
  ((status == 0)) || break
done
printf '\n%s\n%-12s %5d s\n' "$(cat "$work/times")" total "$SECONDS"
exit "$status"
