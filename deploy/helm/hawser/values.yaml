# See deploy/manual/operate/kubernetes.md.

image:
  # Required. Push the image that "go run ./deploy/release" builds to your own registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes: 1, or 3 and more. Three of them are core nodes, which run NATS. Read the
# manual before you lower it.
replicas: 3

# How long a node may take to move its clients away when it stops. The pod's grace period is 45
# seconds longer.
drainSeconds: 60

# Settings in the format of hawser.yml, which are merged with the chart's own. A change restarts
# the pods one at a time.
config:
  edge:
    # The web pages that may connect, such as https://app.example.org.
    origins: [loopback]
  channels:
    - {pattern: "fire.>", subscribe: token, publish: token, publish_to: channel}
    - {pattern: "state:*", subscribe: token, publish: token, class: state}
    # State is kept until it is purged. If you stream answers, give their channels a rule with an age:
    # - {pattern: "answer:*", subscribe: token, publish: token, class: state, state_age: 24h}
    - {pattern: ">", subscribe: token, publish: token, publish_to: channel, class: history}

# The name of a Secret with the keys that the manual lists. If it is empty, the chart generates
# the Secret. Tools that render the chart without access to the cluster, such as Argo CD, need
# this setting, because they would generate new keys each time.
existingSecret: ""

# Additional environment variables, such as GOMEMLIMIT.
env: []

# Additional volumes, for example a Secret with files that the value "config" refers to.
extraVolumes: []
extraVolumeMounts: []

storage:
  # The volume must be larger than nats.max_store, which is 10GiB by default.
  size: 16Gi
  className: ""

# The Service for clients.
service:
  type: ClusterIP
  port: 8080
  annotations: {}

clusterDomain: cluster.local
# If you set limits.memory, the node derives its Go memory limit from it.
resources:
  requests: {cpu: 500m, memory: 1Gi}
podAnnotations: {}
podLabels: {}
serviceAccountName: ""
nodeSelector: {}
tolerations: []
# If it is empty, the pods prefer different machines and zones.
affinity: {}
