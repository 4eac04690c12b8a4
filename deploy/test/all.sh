#!/usr/bin/env bash
# Runs the checks of a release side by side, since they mostly wait, and prints the output of each.
# shellcheck source=deploy/test/common.sh
source "$(dirname "$0")/common.sh"

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
checks=(reproducible deb compose chart)
declare -A pids
for check in "${checks[@]}"; do
  "$deploy/test/$check.sh" "$dist" >"$logs/$check" 2>&1 &
  pids[$check]=$!
done
failed=()
for check in "${checks[@]}"; do
  if wait "${pids[$check]}"; then
    printf '   %s:%s\n' "$check" "$(grep -h 'left out' "$logs/$check" || echo ' ok')"
  else
    failed+=("$check")
    cat "$logs/$check"
  fi
done
((${#failed[@]} == 0)) || fail "${failed[*]}"
