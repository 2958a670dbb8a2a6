{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas must be 1, or 3 and more, because two nodes cannot tolerate a failure" }}
{{- end }}
{{- include "hawser.checkStorage" . }}
{{- include "hawser.checkRollout" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "hawser.name" . }}
  labels: {{- include "hawser.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ include "hawser.pod" . | sha256sum }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ include "hawser.name" . }}-nodes
  # The first three nodes wait for each other. With this policy, Kubernetes does not check the
  # other pods before it stops one, so _checks.tpl and the readiness probe do.
  podManagementPolicy: Parallel
  # Stops a rollout whose pods fail soon after they start. It applies from Kubernetes 1.34 on.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "hawser.selector" . | nindent 6 }}
  template:
    {{- include "hawser.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size | quote }}}
