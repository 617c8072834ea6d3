{{- if and .Values.seccomp.install (eq .Values.seccomp.type "Localhost") }}
# The kubelet reads a profile only from its own node.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-seccomp
spec:
  selector:
    matchLabels: &labels { app.kubernetes.io/name: assize-seccomp, app.kubernetes.io/instance: {{ .Release.Name | quote }} }
  template:
    metadata: { labels: *labels }
    spec:
      {{- include "assize.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 1
      securityContext: { runAsUser: 0, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: profiles, hostPath: { path: {{ .Values.seccomp.kubeletDirectory }}/seccomp, type: DirectoryOrCreate } }]
      initContainers:
        - name: place
          {{- include "assize.container" . | nindent 10 }}
          volumeMounts: [{ name: profiles, mountPath: /profiles }]
          workingDir: /profiles
          env: [{ name: PROFILE, value: {{ .Files.Get "seccomp.json" | fromJson | toJson | quote }} }]
          command: [sh, -ec, 'printenv PROFILE > "$HOSTNAME"; mv "$HOSTNAME" assize-{{ .Chart.Version }}.json']
      containers:
        - name: rest
          {{- include "assize.container" . | nindent 10 }}
          command: [sleep, infinity]
{{- end }}
