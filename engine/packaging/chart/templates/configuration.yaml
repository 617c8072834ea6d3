{{- $members := include "assize.members" . | fromJson }}
{{- if not (and (ge (int .Values.cores) 1) (le (int .Values.cores) (int .Values.shards))) }}{{ fail "cores must be 1 to shards" }}{{ end }}
{{- if and (contains "://" (toString .Values.backup.to)) (not (regexMatch "^(s3|az)://" .Values.backup.to)) }}
  {{- fail (printf "backup.to must begin with s3:// or az://, so %s is not supported" .Values.backup.to) }}
{{- end }}
{{- $assignments := list }}
{{- range until (int .Values.cores) }}
  {{- $assignments = append $assignments (dict "shards" (untilStep . (int $.Values.shards) (int $.Values.cores))) }}
{{- end }}
{{- $own := "/etc/assize/replica-{replica}" }}
{{- $host := ternary "[::]" "0.0.0.0" (not (empty .Values.ipv6)) }}
{{- $config := dict "replica" "auto" "data_directory" "/var/lib/assize" "cluster" dict
  "cores" (dict "assignments" $assignments "pin" .Values.pin)
  "listen" (dict "client" (print $host ":7400") "federation" (print $host ":7500") "http" (print $host ":7600"))
  "tls" (dict "identity" (printf "%s.key,%s.crt,%s.ca" $own $own $own) "access" "/etc/assize/access.toml")
  "federation" (dict "replicas" $members.entries "secret_file" "/etc/assize/secret") }}
{{- with .Values.backup.to }}{{ $_ := set $config "backup" (dict "to" . "key_file" "/etc/assize/backup-key") }}{{ end }}
{{- $config = mergeOverwrite $config (deepCopy .Values.config) }}
{{- range $domain, $version := $config.logic }}
  {{- if hasSuffix " if stock" (toString $version) }}
    {{- $_ := set $config.logic $domain (trimSuffix " if stock" $version | int) }}
    {{- if ne (base $.Values.program) "assize" }}{{ $_ := unset $config.logic $domain }}{{ end }}
  {{- end }}
{{- end }}
{{- $access := deepCopy .Values.access }}
{{- range $name, $may := .Values.clients }}
  {{- $_ := set $access $name (dict "certificates" (list (print $name ".client.assize")) "may" $may) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "assize.labels" . }}
data:
  {{- range $file, $table := dict "replica.toml" $config "access.toml" $access }}
  {{ $file }}: |
    {{- range $key, $value := $table }}
    {{ $key }} = {{ include "assize.toml" $value }}
    {{- end }}
  {{- end }}
---
# The claims outlive the release, and so must their ids.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-members
  labels: {{ include "assize.labels" . }}
  annotations: { helm.sh/resource-policy: keep }
data:
  ids: {{ toJson $members.ids | quote }}
  next: {{ $members.next | quote }}
