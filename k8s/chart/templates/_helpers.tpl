{{/*
"helm upgrade --reuse-values" uses the defaults of the installed release. All templates therefore work without the values that
an older chart lacks, and the schema does not require them.
*/}}

{{/* The metadata of an object. The arguments are the root, the name, and optionally a map with "labels" and "annotations". */}}
{{- define "gearmesh.metadata" -}}
{{- $values := (first .).Values -}}
{{- $own := index (append . dict) 2 | default dict -}}
name: {{ index . 1 }}
{{- /* "default" is also the namespace of a "helm template" without -n, whose output must stay valid for "kubectl apply -n". */}}
{{- with without (list (first .).Release.Namespace) "default" }}
namespace: {{ first . | quote }}
{{- end }}
labels: {{ merge dict ($own.labels | default dict) (dict "app.kubernetes.io/name" "gearmesh") ($values.commonLabels | default dict) | toJson }}
{{- with merge dict ($own.annotations | default dict) ($values.commonAnnotations | default dict) }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The labels of a pod. The arguments are the root, and the labels that selectors need. */}}
{{- define "gearmesh.podLabels" -}}
{{- $values := (first .).Values -}}
labels: {{ merge (last .) ($values.podLabels | default dict) ($values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* The first map with the fields of the second, as JSON. Unlike "merge", it also takes false and 0. */}}
{{- define "gearmesh.overridden" -}}
{{- $result := first . -}}
{{- range $key, $value := last . }}
  {{- $_ := set $result $key $value }}
  {{- if kindIs "invalid" $value }}{{ $_ = unset $result $key }}{{ end }}
{{- end }}
{{- toJson $result }}
{{- end }}

{{/*
The field "env". The arguments are the variables of the chart as YAML, and a list of further ones. These replace variables of the
same name, because a server-side apply rejects duplicates. One that refers to other variables must come after them.
*/}}
{{- define "gearmesh.env" -}}
{{- $names := list -}}
{{- $variables := dict -}}
{{- range concat (first . | default "[]" | fromYamlArray) (last . | default list) }}
  {{- if contains "$(" (toString .value) }}{{ $names = without $names .name }}{{ end }}
  {{- $names = append $names .name }}
  {{- $_ := set $variables .name . }}
{{- end }}
{{- with $names -}}
env:
  {{- range uniq . }}
  - {{ get $variables . | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The elements of a list, to continue another list. */}}
{{- define "gearmesh.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Not empty if the nodes have certificates. */}}
{{- define "gearmesh.tls" -}}
{{ if ne .Values.tls.source "none" }}true{{ end }}
{{- end }}

{{/* Not empty if the Service "gearmesh" has an address outside of Kubernetes. */}}
{{- define "gearmesh.isExternal" -}}
{{ if has (.Values.service).type (list "NodePort" "LoadBalancer") }}true{{ end }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "gearmesh.pod" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not .Values.openShift }}
  {{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ include "gearmesh.overridden" (list $context .Values.podSecurityContext) }}
{{- $secrets := .Values.image.pullSecrets }}
{{- with and .Values.image.useGlobalRegistry (.Values.global).imagePullSecrets }}
  {{- $names := list }}
  {{- range ternary . (list nil) (kindIs "slice" .) }}
    {{- $name := . }}
    {{- if kindIs "map" . }}{{ $name = .name }}{{ end }}
    {{- if not (and $name (kindIs "string" $name)) }}
      {{- fail "global.imagePullSecrets: expected a list of names of Secrets, e.g. [mirror] or [{ name: mirror }]" }}
    {{- end }}
    {{- $names = append $names $name }}
  {{- end }}
  {{- $secrets = concat $names $secrets | uniq }}
{{- end }}
{{- with $secrets }}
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
{{- with and .Values.image.useGlobalRegistry (.Values.global).imageRegistry }}
  {{- if contains "://" . }}
    {{- fail (printf "global.imageRegistry: expected a registry without a scheme, e.g. %s" (last (splitList "://" .))) }}
  {{- end }}
  {{- $prefix := printf "%s/" (trimSuffix "/" .) }}
  {{- if not (hasPrefix $prefix $repository) }}
    {{- /* The first part of a name is a registry if it has a dot or a port, or is localhost. */}}
    {{- $repository = print $prefix (regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $repository "") }}
  {{- end }}
{{- end -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{ include "gearmesh.overridden" (list $context .Values.securityContext) }}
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
