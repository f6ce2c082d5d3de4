# shellcheck shell=bash
# Runs named steps, and keeps their results for a summary.

summary=() failed='' running=''

# step NAME COMMAND…: runs the command and records its result and time. A failure fails the run, but later steps still run.
step() {
    local name=$1 start=$SECONDS result=ok
    shift
    printf '\n=== %s (at %s s)\n' "$name" "$start"
    running=$name
    "$@" || { result=FAILED failed=1; }
    running=''
    summary+=("$(printf '%-7s %5s s  %s' "$result" $((SECONDS - start)) "$name")")
}

# A step that later steps depend on: a failure ends the run.
required_step() {
    local failed=''
    step "$@"
    [ -z "$failed" ] || exit 1
}

note_skipped() { summary+=("$(printf '%-16s %s' skipped "$1")"); }

switched_off() { local variable=ORDAIN_TEST_$1; [ "${!variable:-}" = 0 ]; }

# step_with 'SERVER…' NAME COMMAND…: a step that is skipped if one of the servers is switched off.
step_with() {
    local server
    for server in $1; do
        if switched_off "$server"; then note_skipped "$2: ORDAIN_TEST_$server=0"; return; fi
    done
    step "${@:2}"
}

print_summary() { # EXIT_STATUS
    printf '\n=== summary\n'
    printf '%s\n' "${summary[@]}"
    # After a signal, the status is that of the last finished command, and so can be 0.
    if [ -n "$running" ]; then echo "FAILED: stopped after $SECONDS s, in the step '$running'"
    elif [ "$1" = 0 ]; then echo "passed in $SECONDS s"
    else echo "FAILED after $SECONDS s"
    fi
}
