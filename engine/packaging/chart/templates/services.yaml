# Replicas must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{ include "assize.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "assize.labels" . }}
  ports: [{ name: federation, port: 7500 }, { name: client, port: 7400 }]
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "assize.labels" . }}
spec:
  selector: {{ include "assize.labels" . }}
  ports: [{ name: https, port: 7600 }]
