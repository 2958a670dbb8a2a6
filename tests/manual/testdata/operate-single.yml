# A single node with the files of the manual setup. The examples are merged into this file.
node: {id: NODE_NAME, data_dir: /var/lib/hawser}
edge: {listen: ":8080", balancer_listen: ":8091", balancer_timeout: 75s}
auth: {hmac_secret_file: /etc/hawser/secrets/hmac.secret, resume_secret_file: /etc/hawser/secrets/resume.secret}
channels:
  - {pattern: "news.>", subscribe: token, publish: token, publish_to: channel, class: history, history_bytes: 1MiB}
cluster: {listen: ":8070", tls_ca_file: /etc/hawser/tls/ca.crt, tls_cert_file: /etc/hawser/tls/node.crt, tls_key_file: /etc/hawser/tls/node.key}
admin: {listen: ":8090", tls_cert_file: /etc/hawser/tls/node.crt, tls_key_file: /etc/hawser/tls/node.key}
nats: {listen: ":4222", tls: required, user: hawser, password_file: /etc/hawser/secrets/nats.secret}
applications: {listen: ":8060"}
