{{/* The Secret that holds ca.crt and the admin certificate. */}}
{{- define "cashe.adminSecret" -}}
{{- if eq .Values.tls.source "existingSecret" -}}
{{ .Values.tls.existingSecret }}
{{- else -}}
{{ include "cashe.name" . }}-admin
{{- end -}}
{{- end -}}

{{- define "cashe.nodeCertificateCount" -}}
{{ max .Values.replicas .Values.tls.nodeCertificates }}
{{- end -}}

{{/*
The certificates that cert-manager or the chart's own job issues, as a JSON list. The fields are
those of cert-manager's Certificate.
*/}}
{{- define "cashe.certificates" -}}
{{- $name := include "cashe.name" . -}}
{{- $tls := .Values.tls -}}
{{- $short := printf "%s.%s" $name .Release.Namespace -}}
{{- $shared := list $name $short (printf "%s.svc" $short) (include "cashe.serviceHost" .) "localhost" -}}
{{- $all := list -}}
{{- range until (include "cashe.nodeCertificateCount" . | int) -}}
  {{- $id := printf "%s-%d" $name . -}}
  {{- $own := printf "%s.%s" $id (include "cashe.peerDomain" $) -}}
  {{- $all = append $all (dict
    "secretName" (printf "%s-node-%d" $name .)
    "commonName" $id
    "uris" (list (printf "spiffe://cashe/node/%s" $id))
    "dnsNames" (concat (list $own) $shared $tls.extraDnsNames | uniq)
    "ipAddresses" (concat (list "127.0.0.1" "::1") $tls.extraIpAddresses | uniq)
    "usages" (list "digital signature" "server auth" "client auth")) -}}
{{- end -}}
{{- $usages := list "digital signature" "client auth" -}}
{{- $all = append $all (dict
  "secretName" (printf "%s-admin" $name)
  "commonName" "admin"
  "uris" (list "spiffe://cashe/admin/admin")
  "usages" $usages) -}}
{{- range $tls.clients -}}
  {{- $all = append $all (dict
    "secretName" (printf "%s-client-%s" $name .)
    "commonName" .
    "uris" (list (printf "spiffe://cashe/client/%s" .))
    "usages" $usages) -}}
{{- end -}}
{{- toJson $all -}}
{{- end -}}

{{/*
The volume with ca.crt and the files of every node if `nodes` is true, and otherwise of the admin.
The pods of a StatefulSet share one template, so a pod cannot mount only its own Secret.
*/}}
{{- define "cashe.tlsVolume" -}}
{{- $tls := .root.Values.tls -}}
{{- $name := include "cashe.name" .root -}}
{{- $isExisting := eq $tls.source "existingSecret" -}}
{{- $ordinals := until (include "cashe.nodeCertificateCount" .root | int) -}}
{{- if $tls.enabled -}}
- name: tls
  projected:
    defaultMode: 288 # 0440
    sources:
      {{- if not .nodes }}
      {{- $file := ternary "admin" "tls" $isExisting }}
      - secret:
          name: {{ include "cashe.adminSecret" .root | quote }}
          items:
            - { key: ca.crt, path: ca.crt }
            - { key: {{ $file }}.crt, path: admin.crt }
            - { key: {{ $file }}.key, path: admin.key }
      {{- else if $isExisting }}
      - secret:
          name: {{ $tls.existingSecret | quote }}
          items:
            - { key: ca.crt, path: ca.crt }
      - secret:
          name: {{ $tls.existingSecret | quote }}
          # The Secret needs no files for pods that do not exist.
          optional: true
          items:
            {{- range $ordinals }}
            - { key: {{ $name }}-{{ . }}.crt, path: {{ $name }}-{{ . }}.crt }
            - { key: {{ $name }}-{{ . }}.key, path: {{ $name }}-{{ . }}.key }
            {{- end }}
      {{- else }}
      {{- range $ordinals }}
      - secret:
          name: {{ $name }}-node-{{ . }}
          items:
            {{- if eq . 0 }}
            - { key: ca.crt, path: ca.crt }
            {{- end }}
            - { key: tls.crt, path: {{ $name }}-{{ . }}.crt }
            - { key: tls.key, path: {{ $name }}-{{ . }}.key }
      {{- end }}
      {{- end }}
{{- end -}}
{{- end -}}
