# hawser-container.yml: the configuration of the container image, installed as
# /etc/hawser/hawser.yml. Override keys with environment variables, such as
# HAWSER_EDGE_ORIGINS for edge.origins, or mount your own file at that path. You must
# provide a key for client tokens. Only backends that use NATS need the second variable:
#
#   HAWSER_AUTH_HMAC_SECRET   a secret from "hawser token keygen" (or set another auth key)
#   HAWSER_NATS_TOKEN         the token that backends use in nats://TOKEN@HOST:4222; without
#                             credentials, NATS listens only on the container's loopback
#
# This file has no channel rules, so a client's token must grant each channel. To change that,
# set HAWSER_CHANNELS.
#
# Data is stored in the volume /data, which is owned by user 65532. The volume also
# stores the node's name, so a recreated container keeps its identity.

node:
  # "docker stop" kills the process after 10s. If you have many clients, raise both this
  # timeout and Docker's --stop-timeout.
  drain_timeout: 8s

# Listen on all interfaces of the container. Publish only the ports that you need.
edge:
  listen: :8080
nats:
  listen: :4222
admin:
  listen: :8090
