{{/* The pod template of the StatefulSet. Every change of it starts a rollout. */}}
{{- define "hawser.pod" -}}
metadata:
  labels: {{- merge (include "hawser.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # After the drain, the node hands over its leader roles and stops its components.
  terminationGracePeriodSeconds: {{ add .Values.drainSeconds 45 }}
  {{- include "hawser.podSettings" . | nindent 2 }}
  affinity:
  {{- with .Values.affinity }}
    {{- toYaml . | nindent 4 }}
  {{- else }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector:
              matchLabels: {{- include "hawser.selector" $ | nindent 16 }}
      {{- end }}
  {{- end }}
  containers:
    - name: hawser
      {{- include "hawser.containerSettings" . | nindent 6 }}
      args: [serve, --config, /etc/hawser/hawser.yml]
      env:
        - name: HAWSER_NODE_ID
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: STATEFULSET_REVISION
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}
        # The label is empty unless Kubernetes copies the machine's topology labels to pods.
        - name: HAWSER_CLUSTER_ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
        - name: HAWSER_CLUSTER_ADVERTISE
          value: $(HAWSER_NODE_ID).{{ include "hawser.domain" . }}:8070
        - name: HAWSER_CLUSTER_ADMIN_URL
          value: https://$(HAWSER_NODE_ID).{{ include "hawser.domain" . }}:8090
        - name: ADMIN_TOKEN_SHA256
          valueFrom: {secretKeyRef: {name: {{ include "hawser.secret" . }}, key: admin.token.sha256}}
        - name: API_KEY_SHA256
          valueFrom: {secretKeyRef: {name: {{ include "hawser.secret" . }}, key: api.key.sha256}}
        - name: HAWSER_ADMIN_TOKENS
          value: {{ prepend (dig "admin" "tokens" list .Values.config) "root:admin:$(ADMIN_TOKEN_SHA256)" | join "," | quote }}
        - name: HAWSER_APPLICATIONS_KEYS
          value: {{ prepend (dig "applications" "keys" list .Values.config) "backend:*:publish+read+users+purge:$(API_KEY_SHA256)" | join "," | quote }}
        {{- with .Values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {name: clients, containerPort: 8080}
        - {name: api, containerPort: 8060}
        - {name: admin, containerPort: 8090}
        - {name: peer, containerPort: 8070}
        - {name: nats, containerPort: 4222}
        - {name: routes, containerPort: 6222}
      # A node with much history may need minutes to open its streams.
      startupProbe:
        httpGet: {path: /livez, port: admin, scheme: HTTPS}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 900
      # /readyz fails while NATS is unavailable, which a restart would not repair.
      livenessProbe:
        httpGet: {path: /livez, port: admin, scheme: HTTPS}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 3
      # With this parameter, the probe also fails while Kubernetes must not stop another pod.
      readinessProbe:
        httpGet: {path: "/readyz?rollout=1", port: admin, scheme: HTTPS}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/hawser, readOnly: true}
        # The node signs its own certificate with the CA, and writes it next to the CA's files.
        - {name: tls, mountPath: /tls}
        - {name: ca, mountPath: /tls/ca.crt, subPath: ca.crt, readOnly: true}
        - {name: ca, mountPath: /tls/ca.key, subPath: ca.key, readOnly: true}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    - name: config
      projected:
        defaultMode: 288 # 0440
        sources:
          - configMap: {name: {{ include "hawser.configMap" . }}}
          - secret:
              name: {{ include "hawser.secret" . }}
              items:
              {{- range list "hmac.secret" "resume.secret" "nats.secret" "admin.token" }}
                - {key: {{ . }}, path: secrets/{{ . }}}
              {{- end }}
    - name: ca
      secret:
        secretName: {{ include "hawser.secret" . }}
        defaultMode: 288 # 0440
        items: [{key: ca.crt, path: ca.crt}, {key: ca.key, path: ca.key}]
    - name: tls
      emptyDir: {medium: Memory, sizeLimit: 1Mi}
{{- end }}

{{/* The settings that all pods of the chart share. */}}
{{- define "hawser.podSettings" -}}
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ . | quote }}
{{- end }}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "hawser.containerSettings" -}}
image: {{ printf "%s:%s" (required "set image.repository to the registry that holds your hawser image" .Values.image.repository) (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
