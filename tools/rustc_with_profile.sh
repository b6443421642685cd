#!/usr/bin/env bash
# Cargo's rustc wrapper: it gives release builds the stored profile for their version of rustc, if there is one.
#
# The arguments are rustc's path and rustc's arguments. With AURORA_RECORD_PROFILE set, the build records a profile instead.
# It needs bash, because dash drops Cargo's variables whose names have a hyphen.
set -euo pipefail

[[ $* == *"/release/deps "* ]] || exec "$@"

# A profile finds a function by its symbol, which contains a hash of the crates' metadata. Cargo derives that from the
# target, the features and the build options, so a wheel would not match a profile from `make profile`.
root=${0%/tools/*} is_ours='' metadata=$CARGO_PKG_NAME-$CARGO_PKG_VERSION
[[ $CARGO_MANIFEST_DIR != "$root"/rust/* ]] || is_ours=1 metadata=$CARGO_PKG_NAME

command=() folder='' suffix=''
for argument in "$@"; do
  case $argument in
    */release/deps) folder=${argument#dependency=} ;;
    extra-filename=*) suffix=${argument#*=} ;;
    metadata=*) argument=metadata=$metadata ;;
  esac
  command+=("$argument")
done

[[ $is_ours ]] || exec "${command[@]}"
[[ -z ${AURORA_RECORD_PROFILE:-} ]] || exec "${command[@]}" -C profile-generate

stored=$root/tools/profiles/rustc-$("$1" --version | cut -d ' ' -f 2).profdata.gz
[[ -f $stored ]] || exec "${command[@]}"
profile=$folder/$CARGO_PKG_NAME$suffix.profdata
rm -f "$profile"
gzip -dc "$stored" > "$profile"

# Code that the profile has not seen may be hot elsewhere, so it is not optimised for size. A function that has changed
# since then is compiled as if there were no profile, which needs no warning.
"${command[@]}" -C profile-use="$profile" -C llvm-args=-pgso=false -C llvm-args=-no-pgo-warn-mismatch
# Cargo watches the file that rustc has read. Through this link, it notices when the stored one changes.
ln -sf "$stored" "$profile"
