{{/* The name and the label of an object. The argument is the name. */}}
{{- define "gearmesh.metadata" -}}
name: {{ . }}
labels:
  app.kubernetes.io/name: gearmesh
{{- end }}

{{/* Not empty if the nodes have certificates. */}}
{{- define "gearmesh.tls" -}}
{{ if ne .Values.tls.source "none" }}true{{ end }}
{{- end }}

{{/*
The content of a file in files/, which holds symbolic links into deploy/. The arguments are the root context and the path.
Without support for links, Git writes the target of a link as its content.
*/}}
{{- define "gearmesh.file" -}}
{{- $content := (first .).Files.Get (last .) -}}
{{- if hasPrefix "../" $content -}}
{{ fail (printf "%s is not a symbolic link in this checkout: clone with git -c core.symlinks=true, or replace the file with a copy of %s" (last .) $content) }}
{{- end -}}
{{ $content }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "gearmesh.pod" -}}
serviceAccountName: gearmesh
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "gearmesh.container" -}}
{{- $repository := required "image.repository: expected the name of an image built from deploy/Dockerfile" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The volume of a Secret. The arguments are the name of the volume, the name of the Secret, and its keys. 288 is the mode 0440. */}}
{{- define "gearmesh.secretVolume" -}}
- name: {{ index . 0 }}
  secret:
    secretName: {{ index . 1 | quote }}
    defaultMode: 288
    items:
      {{- range slice . 2 }}
      - { key: {{ . }}, path: {{ . }} }
      {{- end }}
{{- end }}

{{/* The variables with which commands call the cluster as the administrator. */}}
{{- define "gearmesh.adminEnv" -}}
- { name: GEARMESH_TLS_CA, value: /run/gearmesh/tls/ca.crt }
- { name: GEARMESH_TOKEN_FILE, value: /run/gearmesh/admin/token }
{{- end }}

{{- define "gearmesh.adminMounts" -}}
- { name: gearmesh-tls, mountPath: /run/gearmesh/tls, readOnly: true }
- { name: gearmesh-admin, mountPath: /run/gearmesh/admin, readOnly: true }
{{- end }}

{{/* The volumes that the store of the backups needs, and their mounts. */}}
{{- define "gearmesh.storeVolumes" -}}
{{- with .Values.backup.keySecretName }}
{{ include "gearmesh.secretVolume" (list "backup-key" . "key") }}
{{- end }}
{{- with .Values.backup.claimName }}
- { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
{{- end }}
{{- end }}

{{- define "gearmesh.storeMounts" -}}
{{- if .Values.backup.keySecretName }}
- { name: backup-key, mountPath: /run/gearmesh/backup, readOnly: true }
{{- end }}
{{- if .Values.backup.claimName }}
- { name: backups, mountPath: /backups }
{{- end }}
{{- end }}
