{{/*
The pod of a command of "gearmesh backup". The arguments are the root, the restart policy, and the words of the command. Its label
differs from that of the nodes, so that their services and their disruption budget do not select it.
*/}}
{{- define "gearmesh.backupPod" -}}
{{- $root := index . 0 -}}
{{- $backup := $root.Values.backup -}}
{{- $isCaller := has (index . 2) (list "create" "follow") -}}
{{- $isAdmin := and $isCaller (include "gearmesh.tls" $root) -}}
metadata:
  {{- include "gearmesh.podLabels" (list $root (dict "app.kubernetes.io/name" "gearmesh-backup" "app.kubernetes.io/component" (index . 2))) | nindent 2 }}
  annotations: {{ merge dict ($backup.podAnnotations | default dict) (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "tmp") | toJson }}
spec:
  {{- include "gearmesh.pod" $root | nindent 2 }}
  serviceAccountName: gearmesh
  {{- with ($root.Values.affinity).nodeAffinity }}
  affinity: { nodeAffinity: {{ toJson . }} }
  {{- end }}
  restartPolicy: {{ index . 1 }}
  containers:
    - name: backup
      {{- include "gearmesh.container" $root | nindent 6 }}
      args:
        - backup
        {{- range slice . 2 }}
        - {{ quote . }}
        {{- end }}
        {{- if $isCaller }}
        - --endpoint=gearmesh:7730
        {{- end }}
        {{- if $backup.keySecretName }}
        - --key-file=/run/gearmesh/backup/key
        {{- end }}
      {{- include "gearmesh.env" (list (and $isAdmin (include "gearmesh.adminEnv" $root)) $backup.extraEnv) | nindent 6 }}
      {{- with $backup.envSecretName }}
      envFrom: [{ secretRef: { name: {{ quote . }} } }]
      {{- end }}
      resources: {{ toJson $backup.resources }}
      volumeMounts:
        {{- if $isAdmin }}
        {{- include "gearmesh.adminMounts" $root | nindent 8 }}
        {{- end }}
        {{- include "gearmesh.storeMounts" $root | nindent 8 }}
        - { name: tmp, mountPath: /tmp }
        {{- include "gearmesh.items" $root.Values.extraVolumeMounts | nindent 8 }}
  volumes:
    {{- if $isAdmin }}
    {{- include "gearmesh.secretVolume" (list "gearmesh-tls" $root.Values.tls.secretName "ca.crt") | nindent 4 }}
    {{- include "gearmesh.secretVolume" (list "gearmesh-admin" $root.Values.adminSecretName "token") | nindent 4 }}
    {{- end }}
    {{- include "gearmesh.storeVolumes" $root | nindent 4 }}
    - { name: tmp, emptyDir: {} }
    {{- include "gearmesh.items" $root.Values.extraVolumes | nindent 4 }}
{{- end }}

{{/* The arguments are the name, the schedule, and the arguments of "gearmesh.backupPod". */}}
{{- define "gearmesh.backupCronJob" -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "gearmesh.metadata" (list (index . 2) (index . 0)) | nindent 2 }}
spec:
  schedule: {{ index . 1 | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        {{- include "gearmesh.backupPod" (slice . 2) | nindent 8 }}
{{- end }}

{{- $to := .Values.backup.to }}
{{- with .Values.backup.schedule }}
---
{{ include "gearmesh.backupCronJob" (list "gearmesh-backup" . $ "Never" "create" "--to" $to) }}
{{- end }}
{{- with .Values.backup.keep }}
---
{{ include "gearmesh.backupCronJob" (list "gearmesh-backup-prune" "47 4 * * *" $ "Never" "prune" $to "--keep" .) }}
{{- end }}
{{- with .Values.backup.verifySchedule }}
---
{{ include "gearmesh.backupCronJob" (list "gearmesh-backup-verify" . $ "Never" "verify" $to) }}
{{- end }}
{{- if .Values.backup.follow }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh-backup-follow") | nindent 2 }}
spec:
  replicas: 1
  # Two pods on different machines could not share a claim with ReadWriteOnce.
  strategy: { type: Recreate }
  selector:
    matchLabels:
      app.kubernetes.io/name: gearmesh-backup
      app.kubernetes.io/component: follow
  template:
    {{- include "gearmesh.backupPod" (list $ "Always" "follow" "--to" $to) | nindent 4 }}
{{- end }}
