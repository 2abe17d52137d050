{{- if and .Values.tls.enabled (eq .Values.tls.source "certManager") -}}
{{- $name := include "cashe.name" . -}}
{{- $issuer := .Values.tls.certManager.issuerRef -}}
{{- if not $issuer }}
{{- $issuer = dict "name" (printf "%s-ca" $name) "kind" "Issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cashe.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cashe.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-ca
  commonName: {{ $name }}-ca
  isCA: true
  duration: 175200h # 20 years
  # A new key would invalidate every certificate at once.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed, kind: Issuer }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cashe.labels" . | nindent 4 }}
spec:
  ca: { secretName: {{ $name }}-ca }
{{- end }}
{{- range include "cashe.certificates" . | fromJsonArray }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .secretName }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "cashe.labels" $ | nindent 4 }}
spec:
  {{- toYaml . | nindent 2 }}
  duration: {{ mul $.Values.tls.validityDays 24 }}h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
