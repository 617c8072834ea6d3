{{- $kept := lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-authority") | dig "data" dict }}
{{- $authority := "" }}
{{- if $kept }}
  {{- $authority = buildCustomCert (get $kept "ca.crt") (get $kept "ca.key") }}
{{- else }}
  {{- $authority = genCAWithKey (print "Assize authority of " .Release.Name) 3650 (genPrivateKey "ecdsa") }}
{{- end }}
# Pods mount only its entry `secret`.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-authority
  labels: {{ include "assize.labels" . }}
  annotations: { helm.sh/resource-policy: keep }
data:
  ca.crt: {{ b64enc $authority.Cert }}
  ca.key: {{ b64enc $authority.Key }}
  secret: {{ $kept.secret | default (randBytes 32 | sha256sum | b64enc) }}
{{- range $holder, $names := include "assize.certificates" . | fromJson }}
{{- $name := print $.Release.Name "-" $holder }}
---
{{- if $.Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{ include "assize.labels" $ }}
spec:
  secretName: {{ $name }}
  issuerRef: {{ toJson $.Values.tls.issuerRef }}
  dnsNames: {{ toJson $names }}
  duration: {{ mul 24 $.Values.tls.days }}h
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8 }
  usages: [digital signature, server auth, client auth]
{{- else }}
{{- $order := list $names $.Values.tls.serial $.Values.tls.days $authority.Cert | toJson | sha256sum }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace $name }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  labels: {{ include "assize.labels" $ }}
  annotations: { assize/order: {{ quote $order }} }
{{- if eq (dig "metadata" "annotations" "assize/order" "" $old) $order }}
data: {{ toJson $old.data }}
{{- else }}
{{- $new := genSignedCertWithKey (first $names) (list "127.0.0.1") $names (int $.Values.tls.days) $authority (genPrivateKey "ecdsa") }}
data:
  tls.key: {{ b64enc $new.Key }}
  tls.crt: {{ b64enc $new.Cert }}
  ca.crt: {{ b64enc $authority.Cert }}
{{- end }}
{{- end }}
{{- end }}
