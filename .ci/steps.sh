# What .ci/run and .ci/nightly share: how a step is run, and how the result is reported. A failed step does not stop
# the others. The last line is "<N> passed, <M> failed", where each Mocha test and each other step counts as one.
set -uo pipefail
cd "$(dirname "$0")/.."

# Each step leaves its output and its counts here, so that steps can run in subshells.
results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
# The lines in which the checks say what has failed, or how to replay it.
FINDING='^(seed [0-9]+ broke|replay: |FAILED | *VIOLATION | *NO EVIDENCE | *again: | +[0-9]+\) )|error( TS[0-9]+:|  )'
# This limit only ends a step that hangs. No step comes near it, even on a busy machine.
STEP_LIMIT=60m
SKIPPED=' '

# read_arguments <name...> -- <argument...>: sets CHOSEN to the given names, or to all, without those after --skip.
read_arguments() {
  local known=() name is_skip=false
  while [ "$1" != -- ]; do known+=("$1") && shift; done
  shift
  CHOSEN=()
  for name in "$@"; do
    if [ "$name" = --skip ]; then
      is_skip=true
    elif [[ " ${known[*]} " != *" $name "* ]]; then
      printf 'usage: %s [PART...] [--skip PART...]\nparts: %s\n' "$0" "${known[*]}"
      [ "$name" = --help ] && exit 0
      exit 64
    elif "$is_skip"; then
      SKIPPED+="$name "
    else
      CHOSEN+=("$name")
    fi
  done
  [ ${#CHOSEN[@]} -gt 0 ] || CHOSEN=("${known[@]}")
}

is_chosen() { [[ " ${CHOSEN[*]} " == *" $1 "* && "$SKIPPED" != *" $1 "* ]]; }

# step <name> <command...>: runs the command, and records its result. A run of Mocha without tests has failed.
step() {
  local name=$1 start=$SECONDS status passing failing
  shift
  printf '\n==> %s: %s\n' "$name" "$*"
  timeout --kill-after=30 "$STEP_LIMIT" "$@" 2>&1 | tee "$results/$name.log"
  status=${PIPESTATUS[0]}
  passing=$(sed -nE 's/^ +([0-9]+) passing.*/\1/p' "$results/$name.log" | tail -n 1)
  failing=$(sed -nE 's/^ +([0-9]+) failing.*/\1/p' "$results/$name.log" | tail -n 1)
  [ "$passing" = 0 ] && status=1
  if [ "$status" -eq 0 ]; then
    echo "$name $((SECONDS - start)) ${passing:-1} 0" >> "$results/counts"
  else
    echo "$name: FAILED (exit $status)"
    echo "$name $((SECONDS - start)) ${passing:-0} $((${failing:-0} > 0 ? failing : 1))" >> "$results/counts"
  fi
  return "$status"
}

# mocha_step <name> <npm command...>: a test that skips itself is a failure.
mocha_step() { step "$@" -- --forbid-pending --forbid-only; }

# prepare <Debian package...>: installs what is missing, and builds the project. Ends the run if that fails.
prepare() {
  local missing=() name sudo=()
  echo "$(node --version), $(nproc) cores"
  for name in "$@"; do
    dpkg-query -W -f='${Status}' "$name" 2>/dev/null | grep -q 'install ok installed' || missing+=("$name")
  done
  if [ ${#missing[@]} -gt 0 ]; then
    [ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
    step packages "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive \
      sh -c 'apt-get update -q && apt-get install -q -y --no-install-recommends "$@"' sh "${missing[@]}" || finish
  fi
  step install npm ci || finish
}

# Repeats the failures at the end, where nobody overlooks them, and ends the run.
finish() {
  local name seconds passed failed
  while read -r name seconds passed failed; do
    [ "$failed" -gt 0 ] || continue
    printf '\n== %s has failed\n' "$name"
    {
      grep -a -A 1 --no-group-separator -E "$FINDING" "$results/$name.log" | head -n 24
      sed -n '/^ *[0-9]* failing/,$p' "$results/$name.log" | head -n 80 | grep . || tail -n 30 "$results/$name.log"
    } | cut -c 1-400
  done < "$results/counts"
  printf '\n== summary, after %d s\n' "$SECONDS"
  for name in $SKIPPED; do echo "skipped by --skip: $name"; done
  awk '{ printf "%-7s %-16s %5d s\n", ($4 > 0 ? "FAILED" : "passed"), $1, $2; passed += $3; failed += $4 }
    END { printf "\n%d passed, %d failed\n", passed, failed; exit (failed > 0) }' "$results/counts"
  exit
}
