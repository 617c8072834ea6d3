{{- $members := include "assize.members" . | fromJson }}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-members") | dig "data" "ids" (toJson $members.ids) | fromJsonArray }}
{{- /* The controller replaces the last pod first, and waits for it. So that one may be the pod that needs the mend. */}}
{{- $asked := dict "pre-rollback" (initial $members.hosts) }}
{{- /* A tool that only renders the chart would run this hook before the first pod exists. */}}
{{- if .Release.IsUpgrade }}
  {{- $staying := slice $members.hosts 0 (min (len $before) (len $members.hosts)) }}
  {{- $_ := set $asked "pre-upgrade" (ternary (initial $staying) $staying (eq (len $before) (len $members.hosts))) }}
{{- end }}
{{- range $hook, $hosts := $asked }}
{{- if $hosts }}
---
# Helm changes nothing unless these pods are ready (F7).
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-ready
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "assize.pod" $ | nindent 6 }}
      restartPolicy: Never
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: ready
          {{- include "assize.container" $ | nindent 10 }}
          command:
            - sh
            - -c
            - |
              deadline=$(($(date +%s) + 30))
              until {{ $.Values.program }} ctl ready --http {{ join ":7600," $hosts }}:7600; do
                if [ "$(date +%s)" -ge $deadline ]; then
                  echo "Nothing was changed, because a restart may take the majority down."
                  echo "Fix that pod first. If this change is the fix, repeat it with --no-hooks, and delete that pod."
                  exit 1
                fi
                sleep 2
              done
{{- end }}
{{- end }}
