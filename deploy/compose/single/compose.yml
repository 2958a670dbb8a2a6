# One node with the HTTP API, as in the quick start. Create the files in ./config first:
#
#   mkdir -m 700 config
#   hawser config starter --out config/hawser.yml
#   chmod 644 config/secret
#   docker compose up -d --wait
#
# Do not scale this service, because each replica would form a cluster of its own. The manual's
# page operate/containers.md has the details, and describes the file for three nodes.

services:
  hawser:
    image: hawser:0.7.0
    restart: unless-stopped
    environment:
      HAWSER_CONFIG: /etc/hawser/hawser.yml
      HAWSER_AUTH_HMAC_SECRET_FILE: /run/secrets/secret
      HAWSER_EDGE_LISTEN: ":8080"
      HAWSER_APPLICATIONS_LISTEN: ":8060"
      HAWSER_NODE_SUPERVISED: "true"
    ports:
      - "8080:8080" # clients, which need a token
      - "127.0.0.1:8060:8060" # the HTTP and gRPC API, which needs config/api-key
    configs:
      - {source: hawser, target: /etc/hawser/hawser.yml}
    secrets: [secret]
    volumes:
      - data:/data
    stop_grace_period: 45s # longer than node.drain_timeout

configs:
  hawser: {file: config/hawser.yml}

secrets:
  secret: {file: config/secret}

volumes:
  data:
