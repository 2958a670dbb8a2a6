# Bash reads this file before each example. The functions replace the default addresses with those
# of the test, and use the programs that the test has already built.

hawser() {
  local flags=()
  case $1 in
    dev | serve)
      flags=(--node.data_dir="$(mktemp -d)" --edge.listen="$AT_8080" --admin.listen="$AT_8090" --nats.listen="$AT_4222"
        --cluster.listen="$AT_8070" --applications.listen="$AT_8060" --edge.ebpf=off
        # A busy machine can exceed the default timeouts.
        --edge.header_timeout=1m --edge.connect_timeout=2m --hooks.timeout=30s --nats.rpc_timeout=30s)
      if [ "$1" = dev ]; then flags+=(--nodes="${NODES:-1}"); fi
      if [ -n "${NODES:-}" ]; then flags+=(--nats.cluster_listen="$AT_6222"); fi
      ;;
    pub) flags=(--url="ws://$AT_8080") ;;
    explain | node | region | tenant) flags=(--admin="http://$AT_8090" --timeout=2m) ;;
  esac
  "$MANUAL_HAWSER" "$@" "${flags[@]}"
}

./hawser() { hawser "$@"; }

go() {
  case "$1 $2" in
    "build ./edge/cmd/hawser" | "install ./edge/cmd/hawser") ;;
    "run ./edge/cmd/hawser") hawser "${@:3}" ;;
    "run ./deploy/manual/examples/chat") "$MANUAL_CHAT" -listen="$AT_3000" -hawser="$AT_8080" -nats="$AT_4222" ;;
    *) command go "$@" ;;
  esac
}

curl() { command curl --no-progress-meter --noproxy '*' "$@"; }
nats() { command nats --no-context --server="$AT_4222" "$@"; }
node() { command node --experimental-websocket "$@"; }
