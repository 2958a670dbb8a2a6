{{- if gt (int .Values.replicas) 1 }}
# Takes the place of the rollout check in _checks.tpl if the chart cannot read the pods. A rollback
# does not render the chart. Argo CD renders every change as an installation, without access to the
# cluster, and then runs the pre-upgrade hooks.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "hawser.name" . }}-check
  labels: {{- include "hawser.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ ternary "pre-rollback" "pre-rollback,pre-upgrade" .Release.IsUpgrade }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The retries wait about 150 seconds for a pod that is restarting.
  backoffLimit: 4
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      # The Services and the disruption budget must not select this pod.
      labels: {{- merge (dict "app.kubernetes.io/name" "hawser-check" "app.kubernetes.io/instance" .Release.Name) .Values.podLabels | toYaml | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "hawser.podSettings" . | nindent 6 }}
      containers:
        - name: check
          {{- include "hawser.containerSettings" . | nindent 10 }}
          args:
            - ready
            {{- range until (int .Values.replicas) }}
            - --rollout=https://{{ include "hawser.name" $ }}-{{ . }}.{{ include "hawser.domain" $ }}:8090
            {{- end }}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {cpu: 500m, memory: 128Mi}
{{- end }}
