{{- define "assize.beside-data" -}}
{{ include "assize.container" . }}
volumeMounts: [{ name: data, mountPath: /var/lib/assize }, { name: files, mountPath: /etc/assize, readOnly: true }]
{{- with .Values.backup.credentialsSecret }}
envFrom: [{ secretRef: { name: {{ quote . }} } }]
{{- end }}
env:
  - { name: TMPDIR, value: /var/lib/assize }
  # A replica's own certificate may watch, so `assizectl status` works in its pod.
  {{- $own := printf "/etc/assize/replica-%v" (first (include "assize.members" . | fromJson).ids) }}
  - { name: ASSIZE_IDENTITY, value: "{{ $own }}.key,{{ $own }}.crt,{{ $own }}.ca" }
  {{- if .Values.backup.authoritySecret }}
  - { name: SSL_CERT_FILE, value: /etc/assize/backup.ca }
  {{- end }}
  {{- if .Values.spread }}
  - { name: ASSIZE_FAILURE_DOMAIN, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
  {{- end }}
{{- end -}}
{{- /* --reuse-values brings no default that an earlier chart lacked. */}}
{{- $wait := .Values.rollout | default dict | dig "waitSeconds" 86400 | int }}
{{- $hosts := (include "assize.members" . | fromJson).hosts }}
{{- if eq (len $hosts) 1 }}{{ $wait = 0 }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "assize.labels" . }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.replicas }}
  # No founder is ready before all of them run.
  podManagementPolicy: Parallel
  minReadySeconds: 3
  selector: { matchLabels: {{ include "assize.labels" . }} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
  template:
    metadata:
      labels: {{ include "assize.labels" . }}
      annotations:
        # A replica reads certificates and rights again by itself. For these it must restart.
        assize/configuration: {{ pick .Values "config" "shards" "cores" "pin" "backup" "ipv6" | toJson | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: replica
    spec:
      {{- include "assize.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      # The wait for the other pods, then the end of the replica, then that of its follower.
      terminationGracePeriodSeconds: {{ add $wait 100 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: {{ .Values.seccomp.type }}
          {{- if eq .Values.seccomp.type "Localhost" }}
          localhostProfile: assize-{{ .Chart.Version }}.json
          {{- end }}
      {{- if .Values.spread }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: {{ include "assize.labels" . }} }
      {{- end }}
      {{- if .Values.spreadZones }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: {{ include "assize.labels" . }} }
      {{- end }}
      volumes:
        - name: files
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: {{ .Release.Name }} }
              - secret: { name: {{ .Release.Name }}-authority, items: [{ key: secret, path: secret }] }
              {{- range (include "assize.members" . | fromJson).ids }}
              - secret:
                  name: {{ $.Release.Name }}-replica-{{ . }}
                  # That of a removed member goes before the other pods have restarted.
                  optional: true
                  items:
                    - { key: tls.key, path: replica-{{ . }}.key }
                    - { key: tls.crt, path: replica-{{ . }}.crt }
                    - { key: ca.crt, path: replica-{{ . }}.ca }
              {{- end }}
              {{- if .Values.backup.to }}
              - secret:
                  name: {{ required "backup.keySecret must name the Secret with the archive's key" .Values.backup.keySecret }}
                  items: [{ key: backup-key, path: backup-key }]
              {{- end }}
              {{- with .Values.backup.authoritySecret }}
              - secret: { name: {{ quote . }}, items: [{ key: ca.crt, path: backup.ca }] }
              {{- end }}
      containers:
        - name: replica
          {{- include "assize.beside-data" . | nindent 10 }}
          # The kubelet would kill a replica that hangs only at the end of the long grace period.
          command:
            - sh
            - -c
            - |
              trap 'replica=$!; kill $replica; (sleep 60; kill -9 $replica) & wait $replica; exit' TERM INT
              {{ .Values.program }} serve --hold --config /etc/assize/replica.toml &
              wait $!
          ports: [{ name: https, containerPort: 7600 }]
          resources: {{ toJson .Values.resources }}
          readinessProbe: { httpGet: { path: /readyz, port: 7600 }, periodSeconds: 2, timeoutSeconds: 2 }
          livenessProbe:
            httpGet: { path: /healthz, port: 7600 }
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 70
          # The controller deletes a pod without a look at those with lower numbers, so the pod itself waits (F8).
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - {{ .Files.Get "pre-stop.sh" | toJson }}
                  - pre-stop
                  - {{ .Values.program | quote }}
                  - {{ $wait | quote }}
                  - {{ .Release.Name }}-peers.{{ include "assize.domain" . }}
                  - kubernetes.default.svc.{{ .Values.clusterDomain }}
                  {{- range $hosts }}
                  - {{ . }}
                  {{- end }}
        {{- if .Values.backup.to }}
        - name: backup
          {{- include "assize.beside-data" . | nindent 10 }}
          # A container that ends would take its pod out of the Service, and a backup must not stop the cluster.
          command:
            - sh
            - -c
            - |
              trap 'follower=$!; kill $follower; (sleep 30; kill -9 $follower) & wait $follower; exit' TERM
              while :; do
                nice {{ .Values.program }} ctl backup follow --config /etc/assize/replica.toml &
                wait
                sleep 5
              done
          resources: {{ toJson .Values.backup.resources }}
          # The follower ends after the replica, and so sends its last slots. 10 means that nothing answers.
          lifecycle:
            preStop:
              exec:
                command: [sh, -c, 'until "$0" ctl ready --timeout 60 > /dev/null 2>&1; [ $? = 10 ]; do sleep 1; done; sleep 2', {{ .Values.program | quote }}]
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "assize.labels" . }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: {{ include "assize.labels" . }} }
