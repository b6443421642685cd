#!/usr/bin/env bash
# Cargo's RUSTC_WORKSPACE_WRAPPER for debug builds: it compiles a crate of the workspace, and lints it too.
#
# `cargo clippy` after a build would check every dependency again. Here the lints are the build's own warnings, which
# cargo stores and repeats. The arguments are rustc's path and rustc's arguments.
set -euo pipefail

lint=() is_test='' is_linked='' out_dir='' previous=''
for argument in "$@"; do
  [[ $previous != --out-dir ]] || out_dir=$argument
  previous=$argument
  case $argument in
    --test) is_test=1 ;;
    --emit=*link*) is_linked=1; continue ;;
    incremental=*) argument+=/clippy ;;
  esac
  lint+=("$argument")
done

if [[ $is_test ]]; then
  # Optimising a test program takes longer than running it, and a Cargo profile cannot tell it from its library.
  # The two exceptions generate and compare many megabytes in their own code.
  [[ $CARGO_PKG_NAME/$CARGO_CRATE_NAME == aurora-@(store|runtime)/main ]] || set -- "$@" -C opt-level=0
  # Tests are not shipped: threads, clocks and temporary directories are theirs to use.
  exec clippy-driver "$@" -A clippy::disallowed_methods
fi
[[ $is_linked ]] || exec clippy-driver "$@"

# Clippy would leave out the debug checks for null and misaligned pointers, so rustc compiles the libraries.
"$@" --cap-lints allow
metadata=$(mktemp "$out_dir/clippy.XXXXXX")
trap 'rm -f "$metadata"' EXIT
# Clippy's list of dependencies replaces rustc's, because it also names clippy.toml.
clippy-driver "${lint[@]}" --emit="dep-info,metadata=$metadata"
