{{- /*
Helm's own certificate functions cannot write the URI that identifies a node, so a job issues the
certificates. This also keeps the private keys out of Helm's release history.
*/ -}}
{{- define "cashe.certificateHookMetadata" -}}
name: {{ include "cashe.name" . }}-certificates
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "cashe.labels" . | nindent 2 }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}
{{- if and .Values.tls.enabled (eq .Values.tls.source "generated") -}}
{{- $name := printf "%s-certificates" (include "cashe.name" .) -}}
{{- $ca := printf "%s-ca" (include "cashe.name" .) -}}
{{- $certificates := include "cashe.certificates" . | fromJsonArray -}}
{{- $labels := include "cashe.releaseSelector" . | fromYaml -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "cashe.certificateHookMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "cashe.certificateHookMetadata" . | nindent 2 }}
rules:
  # Kubernetes cannot restrict `create` to names.
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      - {{ $ca }}
      {{- range $certificates }}
      - {{ .secretName }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "cashe.certificateHookMetadata" . | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }} }
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "cashe.certificateHookMetadata" . | nindent 2 }}
data:
  certificates.json: |
    {{- dict "caSecretName" $ca "validityDays" .Values.tls.validityDays "labels" $labels "certificates" $certificates | toPrettyJson | nindent 4 }}
  {{- (.Files.Glob "files/{issue-certificates,kubernetes-api,x509}.mjs").AsConfig | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "cashe.certificateHookMetadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        {{- include "cashe.releaseSelector" . | nindent 8 }}
        app.kubernetes.io/component: certificates
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "cashe.podSettings" . | nindent 6 }}
      containers:
        - name: certificates
          {{- include "cashe.containerSettings" . | nindent 10 }}
          command: [node, /opt/cashe/chart/issue-certificates.mjs, /opt/cashe/chart/certificates.json]
          resources: {{ toJson .Values.helperResources }}
          volumeMounts:
            - { name: chart, mountPath: /opt/cashe/chart, readOnly: true }
      volumes:
        - { name: chart, configMap: { name: {{ $name }} } }
{{- end }}
