# hawser-cluster.yml: a cluster of three or more VMs with embedded NATS. Use the same file
# on every node. Put the settings that differ between nodes in a file named node.env in the
# same directory. The variables in node.env override the settings in this file:
#
#   HAWSER_NODE_ID=node-1
#   HAWSER_CLUSTER_ADVERTISE=10.0.0.1:8070
#   HAWSER_CLUSTER_ADMIN_URL=https://10.0.0.1:8090
#   HAWSER_CLUSTER_PUBLIC_URL=wss://node-1.example.org
#   HAWSER_CLUSTER_ZONE=a
#
# "hawser config check FILE" validates both files. A reload also reads both, so you can
# change admin tokens and origins in either file without a restart. See hawser.yml for all
# other keys and their defaults.

node:
  data_dir: /var/lib/hawser
  # With 100,000 clients per node, a 60s drain moves about 1,700 clients per second.
  # TimeoutStopSec in hawser.service must be longer than this timeout.
  drain_timeout: 60s

edge:
  # This file assumes that a load balancer terminates TLS. To terminate TLS on the node
  # instead, set edge.tls_cert_file and edge.tls_key_file.
  listen: :8080
  # The origins of the web pages that may connect.
  origins: [https://app.example.org]
  # Each connection uses a file descriptor, so LimitNOFILE in hawser.service must be higher
  # than this limit.
  max_connections: 100000
  # The idle timeout of the load balancers in deploy/front, and the port for their health
  # checks. Allow the load balancers to reach port 8091 through the firewall. Run "hawser
  # front haproxy" to generate a configuration for this cluster.
  balancer_timeout: 75s
  balancer_listen: :8091
  # To see the real client addresses, list the load balancers in one of the next two keys.
  # Use edge.forwarded_from if the load balancers set X-Forwarded-For. Use
  # edge.proxy_protocol_from if they use the PROXY protocol. Do not list other hosts,
  # because any listed host can set an arbitrary client address.
  # forwarded_from: [10.0.0.0/24]
  # proxy_protocol_from: [10.0.0.0/24]

auth:
  # Generate each secret with "hawser token keygen --out NAME", and copy the file to every
  # node.
  hmac_secret_file: /etc/hawser/secrets/hmac.secret
  resume_secret_file: /etc/hawser/secrets/resume.secret

channels:
  # Channels that match live.> carry short-lived values, so they do not store history.
  - pattern: "live.>"
    subscribe: token
    publish: refuse
    class: fire
  # All other channels have history, so reconnecting clients recover missed publications.
  # If you add history rules above, they share the storage and retention of this rule. To
  # give them their own retention, replace ">" with more specific patterns.
  - pattern: ">"
    subscribe: token
    publish: refuse
    class: history
    history_age: 10m

# To let backends use the HTTP and gRPC API, uncomment this section. Replace the example key
# with the entry that "hawser token app shop --tenant demo" prints. Allow only backends to
# reach port 8060.
# applications:
#   listen: :8060
#   keys: [shop:demo:publish:HASH]

nats:
  # The embedded NATS servers encrypt their routes and authenticate each other with the node
  # certificates. Backends must use TLS and trust ca.crt. To enable TLS on a cluster that is
  # already running, first set this key to "accept" on every node (see manual/operate/nats.md).
  tls: required
  # Backends on other machines connect to this port. The user below can publish and subscribe
  # in every tenant. Backends should log in with an API key instead (see manual/apps/nats.md).
  listen: :4222
  user: hawser
  password_file: /etc/hawser/secrets/nats.secret
  # The embedded NATS servers connect to each other on port 6222. Remove "routes" on the fourth and
  # later nodes, so that they join as client nodes (see manual/operate/core-nodes.md).
  cluster_name: hawser
  cluster_listen: :6222
  routes: [nats://10.0.0.1:6222, nats://10.0.0.2:6222, nats://10.0.0.3:6222]

cluster:
  name: hawser
  listen: :8070
  # The three nodes listed in cluster.join, including this node, wait for each other and
  # then bootstrap the cluster. Both keys below are ignored once the cluster exists, so you
  # can leave them in place. On a node that you add later, set cluster.bootstrap_expect to 0
  # and provide cluster.join_token.
  bootstrap_expect: 3
  join: [https://10.0.0.1:8090, https://10.0.0.2:8090, https://10.0.0.3:8090]
  # Create these files with "hawser cert ca" and "hawser cert node". The node reloads the
  # files when you replace them.
  tls_ca_file: /etc/hawser/tls/ca.crt
  tls_cert_file: /etc/hawser/tls/node.crt
  tls_key_file: /etc/hawser/tls/node.key

admin:
  listen: :8090
  # The admin port can use the node certificate if that certificate includes the node's
  # address. Pass the address to "hawser cert node" with --host.
  tls_cert_file: /etc/hawser/tls/node.crt
  tls_key_file: /etc/hawser/tls/node.key
  # Add the entries printed by "hawser token admin ops --role admin" and "hawser token
  # admin prometheus --role viewer". An entry contains only the hash of a token, not the
  # token itself.
  tokens:
    - ops:admin:0000000000000000000000000000000000000000000000000000000000000000
