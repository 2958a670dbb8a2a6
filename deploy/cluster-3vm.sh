#!/usr/bin/env bash
# cluster-3vm.sh runs a three-node cluster. By default, each node runs in a network namespace
# on this machine, which requires Linux, root and iproute2. With SSH=1, the nodes run on VMs.
# In both modes, each node gets hawser-cluster.yml, its own node.env, a certificate from a
# common CA, and the shared secrets.
#
#   cluster-3vm.sh up            create any missing files and start all nodes
#   cluster-3vm.sh status        show the status of the cluster
#   cluster-3vm.sh hawser ARG…   run a hawser command as an admin of this cluster
#   cluster-3vm.sh env           print this cluster's environment variables, for eval
#   cluster-3vm.sh start|stop|kill N     start node N, stop it gracefully, or send it SIGKILL
#   cluster-3vm.sh cut|heal N    disconnect node N from the network, or reconnect it
#   cluster-3vm.sh exec N CMD…   run a command on the machine of node N
#   cluster-3vm.sh down          stop all nodes and delete the namespaces, but keep the files
#
# Environment:
#   HAWSER   the binary to run; default: hawser in PATH
#   DIR      the directory for certificates, secrets and logs; default: ./hawser-vms
#   CONFIG   the configuration file; default: hawser-cluster.yml next to this script
#   SETTINGS extra lines for each node.env, such as HAWSER_NODE_LOG_LEVEL=debug; if a load
#            balancer terminates TLS, set HAWSER_CLUSTER_PUBLIC_URL to its wss:// URL
#   NAME     the prefix of the namespace names, at most 8 characters; default: hw
#   SUBNET   the first three octets of the namespaces' addresses; default: 10.78.0
#   SSH      set to 1 to use the VMs in HOSTS
#   HOSTS    three VM addresses that are reachable from this machine and from each VM
#   SSH_USER root, or a user with passwordless sudo on the VMs; default: root
#
# On VMs, the nodes run as hawser.service. ca.key never leaves this machine.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
HAWSER=${HAWSER:-hawser}
DIR=${DIR:-./hawser-vms}
CONFIG=${CONFIG:-$here/hawser-cluster.yml}
SETTINGS=${SETTINGS:-}
NAME=${NAME:-hw}
SUBNET=${SUBNET:-10.78.0}
SSH=${SSH:-}
SSH_USER=${SSH_USER:-root}
nodes=(1 2 3)

fail() {
  echo "cluster-3vm.sh: $*" >&2
  exit 1
}

# address prints the address of node N.
address() {
  if [ -n "$SSH" ]; then
    local hosts
    read -ra hosts <<<"${HOSTS:?set it to the addresses of three VMs}"
    echo "${hosts[$1 - 1]:?HOSTS must contain three addresses}"
  else
    echo "$SUBNET.$1"
  fi
}

# list prints the comma-separated node addresses, each with the given prefix and suffix.
list() {
  local entries=() n
  for n in "${nodes[@]}"; do entries+=("$1$(address "$n")$2"); done
  local IFS=,
  echo "${entries[*]}"
}

# quote escapes its arguments for a POSIX shell, because the remote shell may not be bash.
quote() {
  local word
  for word in "$@"; do printf "'%s' " "${word//\'/\'\\\'\'}"; done
}

# The on function runs a command on the machine of node N.
on() {
  local n=$1
  shift
  if [ -n "$SSH" ]; then
    # shellcheck disable=SC2029 # the command is meant to expand locally
    ssh -o BatchMode=yes "$SSH_USER@$(address "$n")" "$(quote "$@")"
  else
    ip netns exec "$NAME-$n" "$@"
  fi
}

# The root function runs a command as root on the VM of node N.
root() {
  local n=$1
  shift
  if [ "$SSH_USER" = root ]; then on "$n" "$@"; else on "$n" sudo "$@"; fi
}

admin() {
  "$HAWSER" "$@" --admin "$(list https:// :8090)" --ca "$DIR/pki/ca.crt" --token-file "$DIR/secrets/admin.token"
}

# make_files creates any missing secrets and certificates, and writes the node.env files.
make_files() {
  mkdir -p "$DIR/secrets"
  chmod 700 "$DIR" "$DIR/secrets"
  local n name
  for name in hmac resume nats; do
    [ -e "$DIR/secrets/$name.secret" ] || "$HAWSER" token keygen --out "$DIR/secrets/$name.secret" >/dev/null
  done
  if [ ! -e "$DIR/secrets/admin.token" ]; then
    (umask 077 && "$HAWSER" token admin ops --role admin -o json >"$DIR/secrets/admin.json")
    field token >"$DIR/secrets/admin.token"
    chmod 600 "$DIR/secrets/admin.token"
  fi
  [ -e "$DIR/pki/ca.crt" ] || "$HAWSER" cert ca "$DIR/pki" >/dev/null
  for n in "${nodes[@]}"; do
    [ -e "$DIR/pki/node-$n.crt" ] || "$HAWSER" cert node "$DIR/pki" "node-$n" --host "$(address "$n")" --host "node-$n" >/dev/null
    node_env "$n" >"$DIR/node-$n.env"
  done
}

# field prints the named field of the admin token's JSON file.
field() { sed -n "s/.*\"$1\": \"\([^\"]*\)\".*/\1/p" "$DIR/secrets/admin.json"; }

# node_env prints the node.env file for node N.
node_env() {
  local at
  at=$(address "$1")
  cat <<ENV
HAWSER_NODE_ID=node-$1
HAWSER_CLUSTER_ADVERTISE=$at:8070
HAWSER_CLUSTER_ADMIN_URL=https://$at:8090
HAWSER_CLUSTER_PUBLIC_URL=ws://$at:8080
HAWSER_CLUSTER_JOIN=$(list https:// :8090)
HAWSER_NATS_ROUTES=$(list nats:// :6222)
HAWSER_ADMIN_TOKENS=$(field config)
ENV
  [ -n "$SSH" ] || local_env "$1"
  [ -z "$SETTINGS" ] || echo "$SETTINGS"
}

# local_env prints the settings that replace the system paths with paths in DIR.
local_env() {
  local dir
  dir=$(cd "$DIR" && pwd)
  cat <<ENV
HAWSER_NODE_DATA_DIR=$dir/node-$1
HAWSER_AUTH_HMAC_SECRET_FILE=$dir/secrets/hmac.secret
HAWSER_AUTH_RESUME_SECRET_FILE=$dir/secrets/resume.secret
HAWSER_NATS_PASSWORD_FILE=$dir/secrets/nats.secret
HAWSER_CLUSTER_TLS_CA_FILE=$dir/pki/ca.crt
HAWSER_CLUSTER_TLS_CERT_FILE=$dir/pki/node-$1.crt
HAWSER_CLUSTER_TLS_KEY_FILE=$dir/pki/node-$1.key
HAWSER_ADMIN_TLS_CERT_FILE=$dir/pki/node-$1.crt
HAWSER_ADMIN_TLS_KEY_FILE=$dir/pki/node-$1.key
ENV
}

# install_on copies the files to the VM of node N. It replaces existing files but keeps the
# node's data.
install_on() {
  local n=$1 at stage
  at=$SSH_USER@$(address "$n")
  stage=/var/tmp/hawser-install
  root "$n" rm -rf "$stage"
  on "$n" mkdir -m 700 "$stage"
  scp -q -o BatchMode=yes "$(command -v "$HAWSER")" "$CONFIG" "$DIR/node-$n.env" "$DIR/pki/ca.crt" "$DIR/pki/node-$n.crt" "$DIR/pki/node-$n.key" \
    "$DIR"/secrets/{hmac,resume,nats}.secret "$here/systemd/hawser.service" "$here/sysctl.d/90-hawser.conf" \
    "$here/packages/needrestart.conf" "$at:$stage/"
  root "$n" sh -euc "
    id hawser >/dev/null 2>&1 || useradd --system --home-dir /var/lib/hawser --shell /usr/sbin/nologin hawser
    cd $stage
    install -m 755 -T $(basename "$HAWSER") /usr/local/bin/hawser
    install -d -m 750 -g hawser /etc/hawser /etc/hawser/tls /etc/hawser/secrets
    install -m 640 -g hawser -T $(basename "$CONFIG") /etc/hawser/hawser.yml
    install -m 640 -g hawser -T node-$n.env /etc/hawser/node.env
    install -m 644 ca.crt /etc/hawser/tls/ca.crt
    install -m 644 -T node-$n.crt /etc/hawser/tls/node.crt
    install -m 640 -g hawser -T node-$n.key /etc/hawser/tls/node.key
    install -m 640 -g hawser *.secret /etc/hawser/secrets/
    install -m 644 hawser.service /etc/systemd/system/hawser.service
    install -m 644 90-hawser.conf /etc/sysctl.d/90-hawser.conf
    install -D -m 644 needrestart.conf /etc/needrestart/conf.d/hawser.conf
    cd /
    rm -rf $stage
    sysctl --system >/dev/null
    systemctl daemon-reload
    systemctl enable hawser"
}

# make_network creates one namespace for each node and another for a bridge. It connects the
# nodes and the host to the bridge.
make_network() {
  local sw=$NAME-sw n
  ip netns add "$sw"
  ip -n "$sw" link add br0 type bridge
  ip -n "$sw" link set br0 up
  for n in "${nodes[@]}"; do
    ip netns add "$NAME-$n"
    ip link add eth0 netns "$NAME-$n" type veth peer name "p$n" netns "$sw"
    ip -n "$sw" link set "p$n" master br0 up
    ip -n "$NAME-$n" address add "$SUBNET.$n/24" dev eth0
    ip -n "$NAME-$n" link set eth0 up
    ip -n "$NAME-$n" link set lo up
  done
  ip link add "$NAME-host" type veth peer name host netns "$sw"
  ip -n "$sw" link set host master br0 up
  ip address add "$SUBNET.254/24" dev "$NAME-host"
  ip link set "$NAME-host" up
}

remove_network() {
  local n
  ip link delete "$NAME-host" 2>/dev/null || true
  for n in sw "${nodes[@]}"; do ip netns delete "$NAME-$n" 2>/dev/null || true; done
}

# pid prints the process ID of node N. It fails if the node is not running.
pid() {
  local file=$DIR/node-$1.pid
  [ -e "$file" ] && kill -0 "$(cat "$file")" 2>/dev/null && cat "$file"
}

start_node() {
  if [ -n "$SSH" ]; then
    root "$1" systemctl restart hawser
    return
  fi
  pid "$1" >/dev/null && return
  local settings
  mapfile -t settings <"$DIR/node-$1.env"
  # Each command execs the next, so $! is the PID of the node process.
  (exec setsid ip netns exec "$NAME-$1" env "${settings[@]}" "$HAWSER" serve --config "$CONFIG" \
    </dev/null >>"$DIR/node-$1.log" 2>&1) &
  echo $! >"$DIR/node-$1.pid"
}

stop_node() { # N, signal
  if [ -n "$SSH" ]; then
    case $2 in
      KILL) root "$1" systemctl kill --signal=KILL hawser ;;
      *) root "$1" systemctl stop hawser ;;
    esac
    return
  fi
  local process
  process=$(pid "$1") || return 0
  kill "-$2" "$process"
  while kill -0 "$process" 2>/dev/null; do sleep 0.1; done
  rm -f "$DIR/node-$1.pid"
}

# cable disconnects or reconnects node N. On a VM, it blocks only the cluster's ports, so that
# SSH keeps working.
cable() { # N, cut or heal
  local ports=4222,6222,8070,8080,8090
  case ${SSH:-0}$2 in
    0cut) ip -n "$NAME-sw" link set "p$1" nomaster ;;
    0heal) ip -n "$NAME-sw" link set "p$1" master br0 ;;
    *cut)
      root "$1" iptables -I INPUT -p tcp -m multiport --ports $ports -j DROP
      root "$1" iptables -I OUTPUT -p tcp -m multiport --ports $ports -j DROP
      ;;
    *heal)
      root "$1" iptables -D INPUT -p tcp -m multiport --ports $ports -j DROP
      root "$1" iptables -D OUTPUT -p tcp -m multiport --ports $ports -j DROP
      ;;
  esac
}

# active prints the number of nodes that are active and ready.
active() { admin node ls --timeout 5s 2>/dev/null | grep -cE '^node-[0-9]+( \*)? +active .* yes ' || true; }

await_active() {
  local tries=120 n
  while [ "$(active)" -lt ${#nodes[@]} ]; do
    tries=$((tries - 1))
    for n in "${nodes[@]}"; do
      [ -n "$SSH" ] || pid "$n" >/dev/null || fail "node-$n exited: $(tail -n 3 "$DIR/node-$n.log")"
    done
    [ $tries -gt 0 ] || fail "not all nodes are active and ready after a minute: see $DIR/node-N.log, or journalctl -u hawser on the VMs"
    sleep 0.5
  done
}

# The each function calls the given function for all nodes in parallel. It fails if any call fails.
each() {
  local n jobs=()
  for n in "${nodes[@]}"; do
    "$1" "$n" &
    jobs+=($!)
  done
  for n in "${jobs[@]}"; do wait "$n"; done
}

up() {
  command -v "$HAWSER" >/dev/null || fail "cannot find $HAWSER; build it with go build ./edge/cmd/hawser and set HAWSER to its path"
  HAWSER=$(command -v "$HAWSER")
  if [ -z "$SSH" ]; then
    [ "$(id -u)" = 0 ] || fail "network namespaces require root; to use VMs, set SSH=1 and HOSTS"
    command -v ip >/dev/null || fail "cannot find the ip command; install iproute2"
    ip netns list | grep -q "^$NAME-sw\b" || make_network
  fi
  make_files
  [ -z "$SSH" ] || each install_on
  each start_node
  await_active
  admin node ls
}

down() {
  local n
  for n in "${nodes[@]}"; do stop_node "$n" TERM & done
  wait
  [ -n "$SSH" ] || remove_network
}

show_env() {
  cat <<ENV
export HAWSER_ADMIN=$(list https:// :8090)
export HAWSER_ADMIN_TOKEN=$(cat "$DIR/secrets/admin.token")
ENV
}

command=${1:-}
[ $# -eq 0 ] || shift
case $command in
  up) up ;;
  down) down ;;
  status) admin cluster status && admin node ls && admin raft servers ;;
  hawser) admin "$@" ;;
  env) show_env ;;
  start) start_node "${1:?specify node 1, 2 or 3}" ;;
  stop) stop_node "${1:?specify node 1, 2 or 3}" TERM ;;
  kill) stop_node "${1:?specify node 1, 2 or 3}" KILL ;;
  cut | heal) cable "${1:?specify node 1, 2 or 3}" "$command" ;;
  exec) on "$@" ;;
  *)
    sed -n '2,/^set -e/{/^set -e/!s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
    [ "$command" = help ] || exit 2
    ;;
esac
