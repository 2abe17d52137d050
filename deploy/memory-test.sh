#!/usr/bin/env bash
# Writes 10 million small keys to three nodes with default settings and 512 MiB of memory each.
#   deploy/memory-test.sh [KEYS [OPTION-OF-THE-NODES...]]
# Needs root and Linux, because each node runs in its own memory-limited cgroup. Prints each node's
# key count and peak memory. Exits 0 if all nodes still serve.
set -Eeuo pipefail
cd "$(dirname "$0")/.."

readonly keys=${1:-10000000}
readonly limit=$((512 * 1024 * 1024))
readonly base=7300
shift || true
scratch=$(mktemp -d)
pids=()
groups=()

# cgroup v1 has one folder per controller; v2 has a single folder.
root=/sys/fs/cgroup/memory limit_file=memory.limit_in_bytes peak_file=memory.max_usage_in_bytes
if [[ ! -d $root ]]; then root=/sys/fs/cgroup limit_file=memory.max peak_file=memory.peak; fi

finish() {
  local status=$?
  trap - EXIT
  for pid in "${pids[@]}"; do kill -KILL "$pid" 2>/dev/null || true; done
  wait
  for group in "${groups[@]}"; do rmdir "$group" || true; done
  if ((status == 0)); then rm -r "$scratch"; else echo "logs: $scratch" >&2; fi
  exit "$status"
}
trap finish EXIT

{
  echo 'cluster:'
  echo '  genesis:'
  for i in 0 1 2; do
    echo "    - { id: small$i, client: \"127.0.0.1:$((base + i))\", raft: \"127.0.0.1:$((base + 10 + i))\" }"
  done
} >"$scratch/cluster.yaml"

for i in 0 1 2; do
  group=$root/cashe-memory-test-$$-$i
  mkdir "$group"
  groups+=("$group")
  echo "$limit" >"$group/$limit_file"
  (
    echo "$BASHPID" >"$group/cgroup.procs"
    exec node packages/cli/bin/cashe.mjs --config="$scratch/cluster.yaml" --id="small$i" \
      --data-dir="$scratch/small$i" "$@" >"$scratch/small$i.log" 2>&1
  ) &
  pids+=($!)
done

endpoints=("127.0.0.1:$base" "127.0.0.1:$((base + 1))" "127.0.0.1:$((base + 2))")
node deploy/checks/fill.mjs --keys "$keys" "${endpoints[@]}"
for i in 0 1 2; do
  kill -0 "${pids[i]}"
  peak=$(($(<"${groups[i]}/$peak_file") / 1024 / 1024))
  resident=$(awk '/VmHWM/ { print int($2 / 1024) }' "/proc/${pids[i]}/status")
  echo "small$i lives: at most $resident MiB resident, $peak MiB with cached files, of $((limit / 1024 / 1024))"
done
node packages/cli/bin/cashe.mjs status --endpoint="${endpoints[0]}"
