apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "hawser.name" . }}
  labels: {{- include "hawser.labels" . | nindent 4 }}
spec:
  # The voters, the core nodes and the replicas of a stream are groups of three, and can be any pods.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "hawser.selector" . | nindent 6 }}
