{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cashe.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cashe.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "cashe.nodeSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 4000 }]
      from:
        - podSelector:
            matchLabels: {{- include "cashe.nodeSelector" . | nindent 14 }}
    # Joining nodes and the chart's jobs use the client port.
    - ports: [{ port: 3000 }]
      from:
        - podSelector:
            matchLabels: {{- include "cashe.releaseSelector" . | nindent 14 }}
    {{- /* A rule with an empty `from` would admit everyone, so it is left out. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{ port: 3000 }, { port: 8080 }{{ if $.Values.redis.enabled }}, { port: 6379 }{{ end }}{{ if $.Values.redis.clusterPort }}, { port: 7379 }{{ end }}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{ port: 9464 }]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
