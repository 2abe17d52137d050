{{- if .Values.serviceMonitor.enabled -}}
{{- $name := include "cashe.name" . -}}
{{- $labels := merge (include "cashe.labels" . | fromYaml) .Values.serviceMonitor.labels -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels:
      {{- include "cashe.releaseSelector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "cashe.serviceHost" . }}
        ca:
          secret: { name: {{ include "cashe.adminSecret" . | quote }}, key: ca.crt }
      {{- end }}
      # The alert rules tell clusters apart by `job`, which must contain "cashe". A pod's name
      # outlives its address, so it makes the better `instance`.
      relabelings:
        - { action: replace, targetLabel: job, replacement: cashe/{{ .Release.Namespace }}/{{ $name }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- if .Values.serviceMonitor.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  {{- .Files.Get "files/alerts.yaml" | required "files/alerts.yaml is missing" | nindent 2 }}
{{- end }}
{{- end }}
