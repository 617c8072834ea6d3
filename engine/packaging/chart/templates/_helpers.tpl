{{- define "assize.labels" -}}
{ app.kubernetes.io/name: assize, app.kubernetes.io/instance: {{ .Release.Name | quote }} }
{{- end }}

{{- define "assize.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The members, as JSON. No id is given out twice, so a pod that comes back after a removal gets a new one. */}}
{{- define "assize.members" -}}
{{- $count := int .Values.replicas }}
{{- if not (has $count (list 1 3 5)) }}{{ fail "replicas must be 1, 3 or 5" }}{{ end }}
{{- $stored := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-members") | dig "data" dict }}
{{- $before := $stored.ids | default "[]" | fromJsonArray }}
{{- $known := .Values.ids | default $before }}
{{- $next := int $stored.next }}
{{- $ids := list }}
{{- $hosts := list }}
{{- $entries := list }}
{{- range $pod := until $count }}
  {{- $id := $next }}
  {{- if lt $pod (len $known) }}{{ $id = int (index $known $pod) }}{{ end }}
  {{- $next = max $next (add1 $id) }}
  {{- $host := printf "%s-%d.%s-peers.%s" $.Release.Name $pod $.Release.Name (include "assize.domain" $) }}
  {{- $ids = append $ids $id }}
  {{- $hosts = append $hosts $host }}
  {{- $entries = append $entries (printf "%d=%s:7500" $id $host) }}
{{- end }}
{{- dict "ids" $ids "next" $next "hosts" $hosts "entries" $entries "changes" (ne (len $before) $count) | toJson }}
{{- end }}

{{/* The names in each certificate, by the end of its Secret's name, as JSON. */}}
{{- define "assize.certificates" -}}
{{- $members := include "assize.members" . | fromJson }}
{{- $service := printf "%s.%s" .Release.Name .Release.Namespace }}
{{- $shared := list .Release.Name $service (print $service ".svc") (print .Release.Name "." (include "assize.domain" .)) "localhost" }}
{{- $all := dict }}
{{- range $pod, $id := $members.ids }}
  {{- $own := list (printf "replica-%v.%s.assize" $id $.Release.Name) (index $members.hosts $pod) }}
  {{- $_ := set $all (printf "replica-%v" $id) (concat $own $shared $.Values.tls.names) }}
{{- end }}
{{- range $name, $_ := .Values.clients }}{{ $_ := set $all $name (list (print $name ".client.assize")) }}{{ end }}
{{- toJson $all }}
{{- end }}

{{/* A value in TOML. Helm's own toToml writes every number as a fraction. */}}
{{- define "assize.toml" -}}
{{- $parts := list }}
{{- if kindIs "map" . }}
  {{- range $key, $value := . }}
    {{- if not (kindIs "invalid" $value) }}{{ $parts = append $parts (printf "%q = %s" $key (include "assize.toml" $value)) }}{{ end }}
  {{- end }}
  {{- printf "{ %s }" (join ", " $parts) }}
{{- else if kindIs "slice" . }}
  {{- range . }}{{ $parts = append $parts (include "assize.toml" .) }}{{ end }}
  {{- printf "[%s]" (join ", " $parts) }}
{{- else }}
  {{- toJson . }}
{{- end }}
{{- end }}

{{- define "assize.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "assize.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext: { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
{{- end }}
