# shellcheck shell=bash
# This file is sourced by the scripts that run several checks. They go on after a failure, so that one run shows all.

failed=()

# step NAME COMMAND... runs a command, and notes its time and its failure.
step() {
  local began=$SECONDS
  "${@:2}" || failed+=("$1")
  echo "check: $1 took $((SECONDS - began)) s"
}

declare -A started

# beside NAME NICENESS COMMAND... starts a step that gets the CPU time which the others leave. Its output waits for `await`.
beside() {
  mkdir -p bin
  (
    trap - INT # or a background job outlives Ctrl-C
    failed=()
    step "$1" nice -n "$2" "${@:3}"
    ((${#failed[@]} == 0))
  ) >"bin/$1.log" 2>&1 &
  started[$1]=$!
}

# await NAME waits for such a step, and prints its output.
await() {
  wait "${started[$1]}" || failed+=("$1")
  cat "bin/$1.log"
}

# conclude exits with the result of all steps.
conclude() {
  if ((${#failed[@]} > 0)); then
    printf 'check: failed: %s\n' "${failed[@]}" >&2
    exit 1
  fi
  echo "check: passed in $SECONDS s"
  exit
}
