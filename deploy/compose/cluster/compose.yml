# Three nodes that form one cluster. Create the files in ./config first:
#
#   mkdir -m 700 config
#   hawser config starter --out config/hawser.yml
#   hawser token keygen --out config/resume.secret
#   hawser cert ca config
#   hawser cert client config admin
#   chmod 644 config/*
#   docker compose up -d --wait
#
# Do not scale these services, because each node needs its own name and volume. After a change to
# this file, "docker compose up" stops all nodes together, so replace one at a time. The manual's page
# operate/containers.md has the commands.

x-environment: &environment
  HAWSER_CONFIG: /etc/hawser/hawser.yml
  HAWSER_AUTH_HMAC_SECRET_FILE: /run/secrets/secret
  HAWSER_AUTH_RESUME_SECRET_FILE: /run/secrets/resume.secret
  HAWSER_EDGE_LISTEN: ":8080"
  HAWSER_APPLICATIONS_LISTEN: ":8060"
  HAWSER_NODE_SUPERVISED: "true"
  # Each node issues and renews its own certificate with the CA in this directory.
  HAWSER_CLUSTER_TLS_DIR: /data
  HAWSER_CLUSTER_LISTEN: ":8070"
  HAWSER_CLUSTER_BOOTSTRAP_EXPECT: "3"
  HAWSER_CLUSTER_JOIN: https://hawser-1:8090,https://hawser-2:8090,https://hawser-3:8090
  # The NATS servers authenticate each other with these certificates. Backends cannot reach them.
  HAWSER_NATS_CLUSTER_LISTEN: ":6222"
  HAWSER_NATS_TLS: required
  # The admin API requires the certificate "admin", which commands in the containers use.
  HAWSER_ADMIN_LISTEN: ":8090"
  HAWSER_ADMIN_TLS_CLIENT_CA_FILE: /data/ca.crt
  HAWSER_ADMIN_CERTIFICATES: CN:admin:admin
  HAWSER_ADMIN: https://hawser-1:8090,https://hawser-2:8090,https://hawser-3:8090
  HAWSER_ADMIN_CA: /data/ca.crt
  HAWSER_ADMIN_CERT: /run/secrets/admin.crt
  HAWSER_ADMIN_KEY: /run/secrets/admin.key

x-node: &node
  image: hawser:0.7.0
  restart: unless-stopped
  configs:
    - {source: hawser, target: /etc/hawser/hawser.yml}
  secrets:
    - secret
    - resume.secret
    - admin.crt
    - admin.key
    - {source: ca.crt, target: /data/ca.crt}
    - {source: ca.key, target: /data/ca.key}
  stop_grace_period: 75s # longer than node.drain_timeout and the handover of the leader roles

services:
  hawser-1:
    <<: *node
    environment:
      <<: *environment
      HAWSER_NODE_ID: hawser-1
      HAWSER_CLUSTER_ADVERTISE: hawser-1:8070
      HAWSER_CLUSTER_ADMIN_URL: https://hawser-1:8090
    ports: ["8080:8080", "127.0.0.1:8060:8060"]
    volumes: ["data-1:/data"]
  hawser-2:
    <<: *node
    environment:
      <<: *environment
      HAWSER_NODE_ID: hawser-2
      HAWSER_CLUSTER_ADVERTISE: hawser-2:8070
      HAWSER_CLUSTER_ADMIN_URL: https://hawser-2:8090
    ports: ["8081:8080", "127.0.0.1:8061:8060"]
    volumes: ["data-2:/data"]
  hawser-3:
    <<: *node
    environment:
      <<: *environment
      HAWSER_NODE_ID: hawser-3
      HAWSER_CLUSTER_ADVERTISE: hawser-3:8070
      HAWSER_CLUSTER_ADMIN_URL: https://hawser-3:8090
    ports: ["8082:8080", "127.0.0.1:8062:8060"]
    volumes: ["data-3:/data"]

configs:
  hawser: {file: config/hawser.yml}

secrets:
  secret: {file: config/secret}
  resume.secret: {file: config/resume.secret}
  admin.crt: {file: config/admin.crt}
  admin.key: {file: config/admin.key}
  ca.crt: {file: config/ca.crt}
  ca.key: {file: config/ca.key}

volumes:
  data-1:
  data-2:
  data-3:
