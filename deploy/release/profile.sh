#!/usr/bin/env bash
# Regenerates cpu.pgo, the CPU profile that guides the compiler in a release build. It profiles a node during
# five benchmarks, and needs Linux, curl, pgrep and ss. OUT selects another output file, and SECONDS_EACH
# changes the length of each profile.
set -euo pipefail
cd "$(dirname "$0")/../.."
out=${OUT:-deploy/release/cpu.pgo} seconds=${SECONDS_EACH:-20} work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; rm -rf "$work"' EXIT
go build -o "$work/hawser" ./edge/cmd/hawser

# find_admin prints the admin address of the node that the benchmark with the given process ID has started.
find_admin() {
  local node address
  while kill -0 "$1"; do
    sleep 0.5
    node=$(pgrep -o -P "$1") || continue
    for address in $(ss -ltnpH | awk -v pid="pid=$node," 'index($0, pid) { print $4 }'); do
      if curl -fs -m 1 -o /dev/null "http://$address/debug/pprof/"; then
        echo "$address"
        return
      fi
    done
  done
  return 1
}

# profile runs a benchmark for at least as long as the profile takes.
profile() { # name, then the arguments of hawser bench
  local name=$1 bench admin
  shift
  "$work/hawser" bench "$@" --tls >/dev/null &
  bench=$!
  admin=$(find_admin "$bench")
  curl -fsS -o "$work/$name.cpu" "http://$admin/debug/pprof/profile?seconds=$seconds"
  wait "$bench"
}

profile api api --conns 32 --duration "$((seconds * 3 / 4 + 2))s"
profile echo echo --spawn --duration "$((seconds + 3))s"
profile history echo --spawn --history file --duration "$((seconds + 3))s"
profile fanout fanout --spawn --bursts 1,16 --duration "$((seconds / 2 + 2))s"
profile connect connect --spawn --rate 300 --conns "$((300 * (seconds + 3)))"
go tool pprof -proto -output "$out" "$work"/*.cpu
