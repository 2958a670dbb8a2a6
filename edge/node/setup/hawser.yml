# The configuration of a hawser cluster. To change the rules, keys, origins and other shared settings of
# all nodes, edit them and run "hawser config apply" with this file. "hawser config show" prints the
# current ones. The file node.env holds this machine's settings, which override this file.
# "hawser config default" prints all other keys.
node:
  drain_timeout: 60s
edge:
  listen: :8080
  # The web pages that may connect, such as https://app.example.org.
  origins: [loopback]
  # Load balancers check the node's health on this port.
  balancer_listen: :8091
auth:
  # Your backend signs client tokens with this secret.
  hmac_secret_file: secrets/hmac.secret
  resume_secret_file: secrets/resume.secret
channels:
  # The first matching rule applies. A client's token must grant access to each channel.
  - {pattern: "fire.>", subscribe: token, publish: token, publish_to: channel}
  - {pattern: "state:*", subscribe: token, publish: token, class: state}
  - {pattern: "answer:*", subscribe: token, publish: token, class: state, state_age: 24h} # streamed answers, which are deleted after a day without use
  - {pattern: ">", subscribe: token, publish: token, publish_to: channel, class: history}
applications:
  # The HTTP and gRPC API. The key is in secrets/api.key.
  listen: 127.0.0.1:8060
  keys: ["{{API_KEY}}"]
nats:
  tls: required
  user: hawser
  password_file: secrets/nats.secret
admin:
  # The token is in secrets/admin.token. "hawser token admin" creates more tokens.
  tokens: ["{{ADMIN_TOKEN}}"]
