{{- /*
A node reads cluster.auto_split only when it starts, so a changed value is applied to the running
cluster, before new pods can trigger a split. The job exists only when the value changes, so that
other upgrades work while the cluster is down.
*/ -}}
{{- $name := include "cashe.name" . -}}
{{- $wanted := include "cashe.autoSplit" . -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "cashe.json" "{}" | fromJson -}}
{{- if ne $wanted (dig "cluster" "auto_split" $wanted $installed) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-auto-split
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cashe.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    {{- $command := list "cashe" "config" "set" "cluster.auto_split" $wanted "--timeout=30000" }}
    {{- include "cashe.adminPod" (dict "root" . "component" "auto-split" "command" $command) | nindent 4 }}
{{- end }}
