{{- $members := include "assize.members" . | fromJson }}
{{- if and .Release.IsUpgrade $members.changes }}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-members") | dig "data" "ids" "[]" | fromJsonArray }}
{{- range untilStep (len $before) (len $members.ids) 1 }}
  {{- $claim := printf "data-%s-%d" $.Release.Name . }}
  {{- if and $before (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim) }}
    {{- fail (printf "a removed member has left its volume behind: kubectl delete pvc %s" $claim) }}
  {{- end }}
{{- end }}
# The cluster hears of new members before their pods start, and lets old ones go before their pods end.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-members
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    spec:
      {{- include "assize.pod" . | nindent 6 }}
      restartPolicy: Never
      securityContext: { runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: identity, secret: { secretName: {{ .Release.Name }}-operator, defaultMode: 0440 } }]
      containers:
        - name: members
          {{- include "assize.container" . | nindent 10 }}
          volumeMounts: [{ name: identity, mountPath: /identity }]
          env: [{ name: ASSIZE_IDENTITY, value: "/identity/tls.key,/identity/tls.crt,/identity/ca.crt" }]
          command: [{{ .Values.program }}, ctl, members, match, {{ join "," $members.entries | quote }}, --confirm]
          args: [--http, "{{ join ":7600," $members.hosts }}:7600"]
{{- end }}
