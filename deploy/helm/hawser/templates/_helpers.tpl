{{/* The prefix of all resource names. A pod's name and revision must fit into a 63-byte label. */}}
{{- define "hawser.name" -}}
{{- ternary .Release.Name (printf "%s-hawser" .Release.Name) (contains "hawser" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "hawser.secret" -}}
{{- .Values.existingSecret | default (include "hawser.name" .) -}}
{{- end }}

{{/* Each configuration has its own ConfigMap, so that a pod never reads that of a later revision. */}}
{{- define "hawser.configMap" -}}
{{- printf "%s-%s" (include "hawser.name" .) (include "hawser.config" . | sha256sum | trunc 10) -}}
{{- end }}

{{/*
The existing pods, as a JSON object with the member "pods". The list is empty if the chart is
rendered without access to the cluster.
*/}}
{{- define "hawser.livePods" -}}
{{- $name := include "hawser.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $pods := list }}
{{- range $ordinal := until (max .Values.replicas (dig "spec" "replicas" 0 $set) | int) }}
{{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $ordinal) }}
{{- $pod := dict "name" .metadata.name "ordinal" $ordinal "ready" false "started" false }}
{{- if not .metadata.deletionTimestamp }}
{{- range dig "status" "conditions" list . }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $_ := set $pod "ready" true }}{{ end }}
{{- end }}
{{- range dig "status" "containerStatuses" list . }}
{{- if and (eq .name "hawser") .started }}{{ $_ := set $pod "started" true }}{{ end }}
{{- end }}
{{- end }}
{{- range .spec.volumes }}
{{- if eq .name "config" }}{{ $_ := set $pod "configMap" (first .projected.sources).configMap.name }}{{ end }}
{{- end }}
{{- $pods = append $pods $pod }}
{{- end }}
{{- end }}
{{- dict "pods" $pods | toJson }}
{{- end }}

{{/* The DNS domain in which each pod has a name. */}}
{{- define "hawser.domain" -}}
{{- printf "%s-nodes.%s.svc.%s" (include "hawser.name" .) .Release.Namespace .Values.clusterDomain -}}
{{- end }}

{{- define "hawser.selector" -}}
app.kubernetes.io/name: hawser
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "hawser.labels" -}}
{{ include "hawser.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The settings that the chart's other resources depend on. */}}
{{- define "hawser.fixedConfig" -}}
node:
  data_dir: /data
  drain_timeout: {{ int .Values.drainSeconds }}s
  supervised: true
edge:
  listen: ":8080"
applications:
  listen: ":8060"
admin:
  listen: ":8090"
cluster:
  listen: ":8070"
  tls_dir: /tls
{{- if gt (int .Values.replicas) 1 }}
  bootstrap_expect: 3
  join:
{{- range until 3 }}
    - https://{{ include "hawser.name" $ }}-{{ . }}.{{ include "hawser.domain" $ }}:8090
{{- end }}
{{- end }}
{{- end }}

{{/*
The settings that the value "config" can override. They omit nats.routes, because a pod with routes
cannot join as a client node.
*/}}
{{- define "hawser.defaultConfig" -}}
admin:
  # Lets a new pod join with its certificate instead of a token.
  tls_client_ca_file: /tls/ca.crt
  # The previous key requires an entry. No such certificate exists unless an operator issues it.
  certificates: ["CN:monitoring:viewer"]
auth:
  hmac_secret_file: secrets/hmac.secret
  resume_secret_file: secrets/resume.secret
{{- if not (dig "nats" "url" "" .Values.config) }}
nats:
  listen: ":4222"
  cluster_listen: ":6222"
  tls: required
  user: hawser
  password_file: secrets/nats.secret
{{- end }}
{{- end }}

{{- define "hawser.config" -}}
{{- range $section, $keys := include "hawser.fixedConfig" . | fromYaml }}
{{- range $key, $_ := $keys }}
{{- if hasKey (get $.Values.config $section | default dict) $key }}
{{- fail (printf "config.%s.%s cannot be set, because the chart manages this key" $section $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- mergeOverwrite (include "hawser.defaultConfig" . | fromYaml) (deepCopy .Values.config) (include "hawser.fixedConfig" . | fromYaml) | toYaml -}}
{{- end }}
