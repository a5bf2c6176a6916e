# Functions with which .ci/run runs, times and counts its steps.

logs=$(mktemp -d)
# One line for each step: its seconds, its exit status and its name.
steps=$logs/steps
# One line for each test file, written by reporter.mjs.
export TEST_RESULTS=$logs/files
# One line for each test and for each omitted check, in the format of reporter.mjs.
export TEST_STATES=$logs/states
# One line for each failed step: the file with its output, and its name.
failures=$logs/failures
touch "$steps" "$failures" "$TEST_RESULTS" "$TEST_STATES"
# Flags of vitest with which its results are counted.
counted=(--reporter default --reporter ./.ci/reporter.mjs)
# Process ids of the background jobs, by name.
declare -A running=()

clean_up() {
  local pid
  for pid in "${running[@]}"; do kill -- "-$pid" 2>/dev/null; done
  rm -rf "$logs"
}
trap clean_up EXIT

# step NAME COMMAND…: runs the command, prints and records its result and its time, and returns its status.
step() {
  local name=$1 begin=$SECONDS status output tries
  shift
  output=$(mktemp "$logs/step.XXXXXX")
  printf '\n=== %s: %s\n' "$name" "$*"
  # In a pipeline, `wait` would not know the jobs of this shell, and a process that outlives the command would block the step.
  "$@" > >(tee "$output"; : >"$output.end") 2>&1
  status=$?
  for ((tries = 0; tries < 500; tries++)); do [ -e "$output.end" ] && break || sleep 0.01; done
  [ $status -eq 0 ] || printf '%s\t%s\n' "$output" "$name" >>"$failures"
  printf -- '--- %s: %s in %d s\n' "$name" "$([ $status -eq 0 ] && echo ok || echo "FAILED ($status)")" $((SECONDS - begin))
  echo "$((SECONDS - begin)) $status $name" >>"$steps"
  return $status
}

# skip PLACE WHAT: records a check or an installation that this run omits.
skip() {
  echo "skipped: $2"
  printf 'skipped\t%s\t%s\n' "$1" "$2" >>"$TEST_STATES"
}

# In CI as root on Debian, .ci/run installs all programs, so none may be missing. Tests use `REQUIRED` of test/support/required.ts.
is_required() {
  [ "${CI:-}" = true ] && [ "$(id -u)" -eq 0 ] && [ -e /etc/debian_version ]
}

# missing PLACE WHAT: like `skip`, if the reason is a missing program. Records a failed step where all programs are required.
missing() {
  if is_required; then step "$2" false; else skip "$@"; fi
  return 0
}

# partly NAME COMMAND…: a step whose program prints a line with "skipped: " for each check that it omits. Where all programs are
# required, the step fails if such a line says that one "is not installed".
partly() {
  step "$1" noting_skips "$@"
}

noting_skips() {
  local output=$logs/output.$BASHPID status
  "${@:2}" 2>&1 | tee "$output"
  status=${PIPESTATUS[0]}
  awk -v place="$1" '/skipped: / { sub(/^skipped: /, ""); $1 = $1; print "skipped\t" place "\t" $0 }' "$output" >>"$TEST_STATES"
  if is_required && grep 'skipped: .*is not installed' "$output"; then return 1; fi
  return "$status"
}

# advisories: a step that fails if a dependency has a security advisory. It is skipped if the registry returns no report, as some
# mirrors do.
advisories() {
  local report=$logs/advisories.json reason
  npm audit --json >"$report" 2>/dev/null
  reason=$(node -e '
    let report = null;
    try { report = require(process.argv[1]); } catch {}
    if (!report?.metadata?.vulnerabilities) console.log(report?.message || "no message");' "$report")
  if [ -n "$reason" ]; then
    skip advisories "the registry returned no advisory report: $reason"
  else
    step advisories node -e '
      const { metadata, vulnerabilities = {} } = require(process.argv[1]);
      for (const [name, { severity }] of Object.entries(vulnerabilities)) console.log(name + ": " + severity);
      process.exitCode = Number(metadata.vulnerabilities.total > 0);' "$report"
  fi
}

# limited COMMAND…: runs the command, and ends it if it hangs.
limited() {
  timeout --foreground --kill-after=30 3000 "$@"
}

# idle COMMAND…: runs the command with the lowest priority. Linux may share the cores among sessions first, so that `nice` alone
# does not yield to the programs that tests start in sessions of their own. The command ends with the shell that has started it.
idle() {
  if [ -e /proc/self/autogroup ] && command -v setpriv >/dev/null; then
    setsid --wait setpriv --pdeathsig TERM sh -c 'echo 19 >/proc/self/autogroup; exec nice -n 19 "$@"' sh "$@"
  else
    nice -n 19 "$@"
  fi
}

# tests NAME ARGUMENT…: a step that runs vitest with these arguments. Through npx, vitest would outlive its time limit.
tests() {
  step "$1" limited node_modules/.bin/vitest run --mode built "${counted[@]}" "${@:2}"
}

# start FUNCTION: runs the steps of the function in the background, in a process group of their own.
start() {
  set -m
  "$1" >"$logs/$1.log" 2>&1 </dev/null &
  running[$1]=$!
  set +m
}

# finish FUNCTION: waits for the steps of `start`, and prints their output without the progress lines of the simulation.
finish() {
  step "wait for $1" wait "${running[$1]}"
  unset "running[$1]"
  grep -v ' s elapsed$' "$logs/$1.log"
}

# skipped: prints the skipped tests and checks by their place, with up to ten names for each. A test that another step ran is not listed.
skipped() {
  awk -F '\t' '
    NR == FNR { if ($1 != "skipped") ran[$2, $3]; next }
    $1 != "skipped" || ($2, $3) in ran { next }
    { total++; if (++count[$2] == 1) places[++n] = $2; if (count[$2] <= 10) names[$2] = names[$2] "    " $3 "\n" }
    END {
      printf "=== %d skipped\n", total
      for (i = 1; i <= n; i++) {
        place = places[i]
        printf "%s: %d\n%s", place, count[place], names[place]
        if (count[place] > 10) printf "    and %d more\n", count[place] - 10
      }
    }
  ' "$TEST_STATES" "$TEST_STATES"
}

# excerpt FILE LINES: prints at most LINES lines of the output of a step: the beginning of each error of vitest, or else the end.
excerpt() {
  awk -v most="$2" '
    /^[[:space:]]*$/ || / s elapsed$/ { next }
    { line[++n] = substr($0, 1, 400) }
    /^ FAIL  / || / (Unhandled Error|Unhandled Rejection|Uncaught Exception) / { error[++errors] = n }
    END {
      if (errors == 0) for (i = n > most ? n - most + 1 : 1; i <= n; i++) print line[i]
      error[errors + 1] = n + 1
      for (e = 1; e <= errors && most > 0; e++) {
        share = int(most / (errors - e + 1))
        if (share < 2) share = 2
        for (i = error[e]; i < error[e + 1] && i < error[e] + share && most > 0; i++) { print line[i]; most-- }
      }
    }
  ' "$1"
}

# failed_steps: repeats why steps failed, in about 120 lines for all of them, because a runner may keep only the end of the output.
failed_steps() {
  local output name count
  count=$(wc -l <"$failures")
  while IFS=$'\t' read -r output name; do
    printf '=== output of the failed step "%s"\n' "$name"
    excerpt "$output" $((count > 24 ? 3 : 120 / count - 2))
    echo
  done <"$failures"
}

# summary: prints the times, the failed steps, what was skipped and the numbers of tests, and exits with the status of the whole run.
summary() {
  printf '\n=== slowest test files\n'
  sort -rn "$TEST_RESULTS" | awk 'NR <= 20 { printf "%6d s  %s\n", $1, $4 }'
  printf '\n=== steps (those in the background overlap others)\n'
  awk '{ seconds = $1; status = $2; $1 = $2 = ""; printf "%6d s%s%s\n", seconds, $0, status ? ": FAILED" : "" }' "$steps"
  printf '%6d s  in all\n\n' "$SECONDS"
  failed_steps
  skipped
  echo
  # A failure without a failed test, such as a lint error or a file that cannot be loaded, counts as one failed test.
  awk -v broken="$(awk '$2 != 0' "$steps" | wc -l)" '
    { passed += $2; failed += $3 }
    END { if (failed < broken + 0) failed = broken; printf "%d passed, %d failed\n", passed, failed; exit (failed > 0) }
  ' "$TEST_RESULTS"
  exit
}
