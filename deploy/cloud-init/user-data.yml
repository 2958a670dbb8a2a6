#cloud-config
# user-data.yml sets up a VM as a hawser node on its first boot. It requires Debian 12+
# or Ubuntu 24.04+. Set the variables below, and fill in the template with envsubst:
#
#   share='$share' envsubst < user-data.yml > node-1.yml
#
#   share              must stay unexpanded, because the script below sets it on the VM
#   ARCHIVE_URL        the URL of hawser-linux-amd64.tar.gz, built by deploy/pack.sh
#   ARCHIVE_SHA256     the archive's checksum, printed by pack.sh
#   NODE_ID            the node's name, such as node-1
#   ADDRESS            the address at which other nodes reach this VM
#   ZONE               the VM's failure domain
#   PUBLIC_URL         this node's URL for clients, such as wss://node-1.example.org;
#                      empty if clients connect only through a load balancer
#   ORIGINS            the allowed web origins, such as https://app.example.org
#   JOIN               the comma-separated admin URLs of all nodes, including this one
#   ROUTES             the NATS routes, such as nats://10.0.0.1:6222,nats://10.0.0.2:6222
#   BOOTSTRAP_EXPECT   3 for the first three nodes; 0 for nodes that are added later
#   JOIN_TOKEN         empty for the first three nodes; otherwise from "hawser token join"
#   ADMIN_TOKENS       comma-separated entries from "hawser token admin"
#   HMAC_SECRET, RESUME_SECRET, NATS_SECRET   from "hawser token keygen"; the same on all nodes
#   CA_CRT, NODE_CRT, NODE_KEY                from "hawser cert", encoded with base64 -w0
#
# Any process on the VM can read this file, including its secrets, from the cloud's metadata
# service. Block 169.254.169.254 for all users except root. Alternatively, remove the secrets
# from this file, copy them to the VM separately, and then start the service.

package_update: true
packages: [ca-certificates, curl, chrony]

users:
  - default
  - name: hawser
    system: true
    homedir: /var/lib/hawser
    no_create_home: true
    shell: /usr/sbin/nologin

write_files:
  - path: /etc/hawser/node.env
    permissions: "0640"
    content: |
      HAWSER_NODE_ID=${NODE_ID}
      HAWSER_EDGE_ORIGINS=${ORIGINS}
      HAWSER_NATS_ROUTES=${ROUTES}
      HAWSER_CLUSTER_ADVERTISE=${ADDRESS}:8070
      HAWSER_CLUSTER_ADMIN_URL=https://${ADDRESS}:8090
      HAWSER_CLUSTER_PUBLIC_URL=${PUBLIC_URL}
      HAWSER_CLUSTER_ZONE=${ZONE}
      HAWSER_CLUSTER_JOIN=${JOIN}
      HAWSER_CLUSTER_JOIN_TOKEN=${JOIN_TOKEN}
      HAWSER_CLUSTER_BOOTSTRAP_EXPECT=${BOOTSTRAP_EXPECT}
      HAWSER_ADMIN_TOKENS=${ADMIN_TOKENS}
  - path: /etc/hawser/secrets/hmac.secret
    permissions: "0640"
    content: ${HMAC_SECRET}
  - path: /etc/hawser/secrets/resume.secret
    permissions: "0640"
    content: ${RESUME_SECRET}
  - path: /etc/hawser/secrets/nats.secret
    permissions: "0640"
    content: ${NATS_SECRET}
  - path: /etc/hawser/tls/ca.crt
    permissions: "0644"
    encoding: b64
    content: ${CA_CRT}
  - path: /etc/hawser/tls/node.crt
    permissions: "0644"
    encoding: b64
    content: ${NODE_CRT}
  - path: /etc/hawser/tls/node.key
    permissions: "0640"
    encoding: b64
    content: ${NODE_KEY}

# cloud-init continues after a failed command, so all steps are in one script that stops on error.
runcmd:
  - - sh
    - -euc
    - |
      share=/usr/local/share/hawser
      mkdir -p $share
      curl --fail --location --retry 10 --retry-all-errors --output /var/tmp/hawser.tar.gz "${ARCHIVE_URL}"
      echo "${ARCHIVE_SHA256}  /var/tmp/hawser.tar.gz" | sha256sum --check
      tar --extract --gzip --file /var/tmp/hawser.tar.gz --directory $share
      rm /var/tmp/hawser.tar.gz
      install -m 755 $share/hawser /usr/local/bin/hawser
      install -m 640 $share/deploy/hawser-cluster.yml /etc/hawser/hawser.yml
      install -m 644 $share/deploy/sysctl.d/90-hawser.conf /etc/sysctl.d/90-hawser.conf
      install -m 644 $share/deploy/systemd/hawser.service /etc/systemd/system/hawser.service
      install -D -m 644 $share/deploy/packages/needrestart.conf /etc/needrestart/conf.d/hawser.conf
      chmod 750 /etc/hawser /etc/hawser/secrets /etc/hawser/tls
      chgrp -R hawser /etc/hawser
      sysctl --system
      systemctl daemon-reload
      systemctl enable --now hawser
