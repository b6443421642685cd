#!/bin/sh
# Cargo's rustc wrapper: it gives release builds the stored profile for their version of rustc, if there is one.
#
# The arguments are rustc's path and rustc's arguments. With AURORA_RECORD_PROFILE set, the build records a profile instead.
set -eu

case "$*" in
  *"/release/deps "*) ;;
  *) exec "$@" ;;
esac

# A profile finds a function by its symbol, which contains a hash of the crates' metadata. Cargo derives that from the
# target, the features and the build options, so a wheel would not match a profile from `make profile`.
root=${0%/tools/*}
case ${CARGO_MANIFEST_DIR:-} in
  "$root"/rust/*) is_ours=1 metadata=$CARGO_PKG_NAME ;;
  *) is_ours='' metadata=$CARGO_PKG_NAME-$CARGO_PKG_VERSION ;;
esac
for argument; do
  shift
  case $argument in
    */release/deps) folder=${argument#dependency=} ;;
    metadata=*) argument=metadata=$metadata ;;
  esac
  set -- "$@" "$argument"
done

[ "$is_ours" ] || exec "$@"
[ -z "${AURORA_RECORD_PROFILE:-}" ] || exec "$@" -C profile-generate

stored=$root/tools/profiles/rustc-$("$1" --version | cut -d ' ' -f 2).profdata.gz
[ -f "$stored" ] || exec "$@"
profile=$folder/$CARGO_PKG_NAME.profdata
gzip -dc "$stored" > "$profile"
# Cargo would compile the crate again next time, if one of its inputs were newer than the start of this build.
touch -r "$stored" "$profile"

# Code that the profile has not seen may be hot elsewhere, so it is not optimised for size. A function that has changed
# since then is compiled as if there were no profile, which needs no warning.
exec "$@" -C profile-use="$profile" -C llvm-args=-pgso=false -C llvm-args=-no-pgo-warn-mismatch
