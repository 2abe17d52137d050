{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "cashe.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cashe.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ int .Values.podDisruptionBudget.maxUnavailable }}
  selector:
    matchLabels: {{- include "cashe.nodeSelector" . | nindent 6 }}
{{- end }}
