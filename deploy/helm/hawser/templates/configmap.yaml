apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "hawser.configMap" . }}
  labels: {{- include "hawser.labels" . | nindent 4 }}
data:
  hawser.yml: |
    {{- include "hawser.config" . | nindent 4 }}
{{- /* Earlier ConfigMaps remain unchanged until an upgrade finds that no pod uses them. */}}
{{- $names := list }}
{{- range (include "hawser.livePods" . | fromJson).pods }}
{{- $names = append $names .configMap }}
{{- end }}
{{- range without ($names | compact | uniq) (include "hawser.configMap" .) }}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .metadata.name }}
  labels: {{- include "hawser.labels" $ | nindent 4 }}
data: {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}
