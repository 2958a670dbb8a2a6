# Functions for the steps in operate_*_test.go. This file is relocated like an example, and $n is
# the number of the step's machine.
set -e

export HAWSER_ADMIN=https://NODE_HOST:8090 HAWSER_ADMIN_CA=~/pki/ca.crt
if [ -e ~/.hawser-token ]; then read -r HAWSER_ADMIN_TOKEN <~/.hawser-token; export HAWSER_ADMIN_TOKEN; fi

# A busy machine can cause an election at any time, so hawser repeats a failed command until the
# step times out. It does not repeat an invalid command.
hawser() {
  local status
  while status=0; command hawser "$@" || status=$?; [ $status = 1 ]; do sleep 1; done
  return $status
}

# in_background runs a command until the test ends, and writes its output to NAME.log.
in_background() { # name, command...
  (unset -f hawser; "${@:2}") >>~/"$1.log" 2>&1 &
}

# serve starts the machine's node. Like systemd, it restarts the node on request.
serve() { in_background "node-$n" supervise; }
supervise() {
  unset "${!HAWSER_@}"
  export HAWSER_NODE_SUPERVISED=true HAWSER_EDGE_EBPF=off
  until /usr/local/bin/hawser serve --config /etc/hawser/hawser.yml; do [ $? = 75 ] || return; done
}

await() { until eval "$1"; do sleep 0.5; done; }
await_ready() { await 'admin_api /readyz >/dev/null 2>&1'; }

admin_api() { # path, arguments of curl...
  curl -sSf --cacert ~/pki/ca.crt -H "Authorization: Bearer $HAWSER_ADMIN_TOKEN" "https://NODE_HOST:8090$1" "${@:2}"
}

# save_tokens reads the output of "hawser token admin" for ops and watcher.
save_tokens() { # file
  grep -oE '\w+:(admin|viewer):[0-9a-f]{64}' "$1" | paste -sd, >admin-entries
  grep -oE 'hwa_\S+' "$1" | head -n 1 >~/.hawser-token
}

# install_files follows "Install the files" in manual-setup.md, apart from hawser.yml and node.env.
install_files() {
  mkdir -p /etc/hawser/tls /etc/hawser/secrets
  cp pki/ca.crt /etc/hawser/tls
  cp "pki/node-$n.crt" /etc/hawser/tls/node.crt
  cp "pki/node-$n.key" /etc/hawser/tls/node.key
  cp ./*.secret /etc/hawser/secrets
}

# write_token writes a client token with all permissions to the file TENANT.token.
write_token() { hawser token gen --secret-file hmac.secret --tenant "$1" --user ann --sub '>' --pub '>' >"$1.token"; }

# client runs "hawser pub" or "hawser sub".
client() { command hawser "$@" --url ws://NODE_HOST:8080 --token-file "$2.token"; }

# query_lines sends each line of a file to Prometheus.
query_lines() {
  local line
  while read -r line; do curl -sSf http://NODE_HOST:7090/api/v1/query --data-urlencode "query=$line"; done <"$1"
}
