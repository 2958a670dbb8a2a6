{{/* These checks read the cluster while the chart is rendered, which is before Helm changes anything. */}}

{{/* The number of bytes in a Kubernetes quantity, such as 16Gi. */}}
{{- define "hawser.bytes" -}}
{{- $unit := regexFind "[kKMGTPE]i?$" . }}
{{- $bytes := trimSuffix $unit . | float64 }}
{{- range until (get (dict "" 0 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (trimSuffix "i" $unit | upper)) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- int64 $bytes }}
{{- end }}

{{/* Fails if Kubernetes would refuse the StatefulSet. No value affects its other immutable fields. */}}
{{- define "hawser.checkStorage" -}}
{{- $name := include "hawser.name" . }}
{{- $size := .Values.storage.size }}
{{- $advice := "Nothing was changed. See \"Expand the volumes\" in deploy/manual/operate/kubernetes.md" }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- if ne (include "hawser.bytes" $claim.resources.requests.storage) (include "hawser.bytes" $size) }}
{{- fail (printf "storage.size cannot change from %s to %s, because the volume claim template of a StatefulSet is immutable. %s" $claim.resources.requests.storage $size $advice) }}
{{- end }}
{{- if ne ($claim.storageClassName | default "") ($.Values.storage.className | default "") }}
{{- fail (printf "storage.className cannot change from %q to %q, because the class of a volume is immutable. Nothing was changed" ($claim.storageClassName | default "") ($.Values.storage.className | default "")) }}
{{- end }}
{{- else }}
{{- range (include "hawser.livePods" . | fromJson).pods }}
{{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s" .name) }}
{{- if lt (include "hawser.bytes" .spec.resources.requests.storage | int64) (include "hawser.bytes" $size | int64) }}
{{- fail (printf "storage.size is %s, but the claim %s requests only %s. %s" $size .metadata.name .spec.resources.requests.storage $advice) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Fails if the upgrade would leave more than one pod unavailable. Kubernetes at once stops the pods
that "replicas" no longer includes and, if the pod template changes, the highest remaining pod. The
readiness probe protects the later steps. If no pod is ready, the upgrade may be the repair.
*/}}
{{- define "hawser.checkRollout" -}}
{{- $name := include "hawser.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $replicas := int .Values.replicas }}
{{- $rolls := and (ne (dig "metadata" "annotations" "checksum/pod" "" $set) (include "hawser.pod" . | sha256sum))
  (ne (dig "spec" "updateStrategy" "type" "" $set) "OnDelete")
  (lt (dig "spec" "updateStrategy" "rollingUpdate" "partition" 0 $set | int) $replicas) }}
{{- $stopped := list }}
{{- $ready := list }}
{{- range (include "hawser.livePods" . | fromJson).pods }}
{{- if .ready }}{{ $ready = append $ready .name }}{{ end }}
{{- if and (or .ready .started) (ge (int .ordinal) (ternary (sub $replicas 1 | int) $replicas $rolls)) }}{{ $stopped = append $stopped .name }}{{ end }}
{{- end }}
{{- if and $ready $stopped }}
{{- if gt (len $stopped) 1 }}
{{- fail (printf "this upgrade would stop %s at the same time. Nothing was changed. See \"Change the number of nodes\" in deploy/manual/operate/kubernetes.md" (join " and " $stopped)) }}
{{- end }}
{{- range until (min $replicas (dig "spec" "replicas" $replicas $set) | int) }}
{{- $pod := printf "%s-%d" $name . }}
{{- if not (or (has $pod $ready) (has $pod $stopped)) }}
{{- fail (printf "this upgrade would stop %s while %s is not ready. Nothing was changed. See \"If a pod is not ready\" in deploy/manual/operate/kubernetes.md" (first $stopped) $pod) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
