# hawser-cluster.yml: a cluster of three or more VMs with embedded NATS. Use the same file
# on every node. Put the settings that differ in node.env in the same directory. Its
# variables override this file:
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
  # A load balancer terminates TLS. To terminate it here, set tls_cert_file and
  # tls_key_file.
  listen: :8080
  # The origins of the web pages that may connect.
  origins: [https://app.example.org]
  # Each connection uses a file descriptor, so LimitNOFILE in hawser.service must be
  # higher.
  max_connections: 100000
  # The idle timeout of the load balancers in deploy/front, and the port for their health
  # checks. Allow the load balancers to reach port 8091 through the firewall. Run "hawser
  # front haproxy" to generate a configuration for this cluster.
  balancer_timeout: 75s
  balancer_listen: :8091
  # If the load balancers use the PROXY protocol, list only their addresses. Any host in
  # this list can set an arbitrary client address.
  # proxy_protocol_from: [10.0.0.0/24]

auth:
  # Generate each secret with "hawser token keygen --out NAME", and copy it to every node.
  hmac_secret_file: /etc/hawser/secrets/hmac.secret
  resume_secret_file: /etc/hawser/secrets/resume.secret

channels:
  # Short-lived values are delivered without history.
  - pattern: "live.>"
    subscribe: token
    publish: refuse
    class: fire
  # All other channels have history, so reconnecting clients recover missed publications.
  - pattern: ">"
    subscribe: token
    publish: refuse
    class: history
    history_age: 10m

nats:
  # Backends on other machines connect here with this user, which can publish and
  # subscribe in every tenant. The port has no TLS, so anyone who can capture traffic can
  # read the password. Keep it on a private network, and allow only backends to reach port
  # 4222. If the backends run on the nodes, use 127.0.0.1:4222. For TLS and a separate
  # user for each backend, run an external NATS cluster (see deploy/nats/nats.conf) and
  # set url instead of the keys below.
  listen: :4222
  user: hawser
  password_file: /etc/hawser/secrets/nats.secret
  # The embedded NATS servers connect to each other here, with the same user and also
  # without TLS. Allow only the nodes to reach port 6222.
  cluster_name: hawser
  cluster_listen: :6222
  routes: [nats://10.0.0.1:6222, nats://10.0.0.2:6222, nats://10.0.0.3:6222]

cluster:
  name: hawser
  listen: :8070
  # The three nodes listed in join, including this one, wait for each other and then
  # bootstrap the cluster. Both keys are ignored once the cluster exists, so you can leave
  # them in place. A node that is added later needs bootstrap_expect 0 and a join_token.
  bootstrap_expect: 3
  join: [https://10.0.0.1:8090, https://10.0.0.2:8090, https://10.0.0.3:8090]
  # Create these files with "hawser cert ca" and "hawser cert node". The node reloads them
  # when they are replaced.
  tls_ca_file: /etc/hawser/tls/ca.crt
  tls_cert_file: /etc/hawser/tls/node.crt
  tls_key_file: /etc/hawser/tls/node.key

admin:
  listen: :8090
  # You can reuse the node certificate if you add the address with "hawser cert node
  # --host".
  tls_cert_file: /etc/hawser/tls/node.crt
  tls_key_file: /etc/hawser/tls/node.key
  # Add the entries printed by "hawser token admin ops --role admin" and "hawser token
  # admin prometheus --role viewer". This file holds only hashes; the operators keep the
  # tokens.
  tokens:
    - ops:admin:0000000000000000000000000000000000000000000000000000000000000000
