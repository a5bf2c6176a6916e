{{/* The pod of a node. k8s/base/statefulset.yaml gives the reasons for its fields. */}}
{{- define "gearmesh.nodePod" -}}
{{- $tls := include "gearmesh.tls" . -}}
{{- $accounts := .Values.serviceAccountTokens -}}
{{- $gearman := .Values.gearman | default dict -}}
metadata:
  {{- include "gearmesh.podLabels" (list . (dict "app.kubernetes.io/name" "gearmesh")) | nindent 2 }}
  {{- with .Values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "gearmesh.pod" . | nindent 2 }}
  serviceAccountName: gearmesh
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 604800 | int }}
  {{- $nodes := dict "matchLabels" (dict "app.kubernetes.io/name" "gearmesh") }}
  {{- $affinity := .Values.affinity | default dict | deepCopy }}
  {{- if .Values.separateMachines }}
    {{- $anti := $affinity.podAntiAffinity | default dict }}
    {{- $field := "requiredDuringSchedulingIgnoredDuringExecution" }}
    {{- $terms := append (get $anti $field | default list) (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $nodes) }}
    {{- $_ := set $affinity "podAntiAffinity" (set $anti $field $terms) }}
  {{- end }}
  {{- with $affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  {{- $zones := dict "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $nodes }}
  topologySpreadConstraints: {{ .Values.topologySpreadConstraints | default (list $zones) | toJson }}
  {{- if .Values.restore.from }}
  initContainers:
    {{- include "gearmesh.restore" . | nindent 4 }}
  {{- end }}
  containers:
    - name: gearmesh
      {{- include "gearmesh.container" . | nindent 6 }}
      args:
        - server
        - --id-from-hostname
        - --peers-template=gearmesh-{i}.gearmesh-peers.$(POD_NAMESPACE).svc:7731
        {{- /* A new cluster forms only if all founders have empty disks, so the loss of one disk founds no second cluster. */}}
        - --replicas={{ min .Values.replicas 3 }}
        - --cluster-name=gearmesh
        - --data-dir=/data/gearmesh
        - --listen-grpc=0.0.0.0:7730
        - --listen-peer=0.0.0.0:7731
        - --listen-http=0.0.0.0:7732
        {{- if $gearman.enabled }}
        - --listen-gearman=0.0.0.0:4730
        {{- with and $tls (dig "principal" "clients" $gearman) }}
        - --gearman-principal={{ . }}
        {{- end }}
        {{- if and $tls $gearman.plainText }}
        - --gearman-plain
        {{- end }}
        {{- end }}
        {{- if or (not $tls) .Values.tls.acceptPlainText }}
        - --insecure
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
      {{- include "gearmesh.env" (list (include "gearmesh.nodeEnv" .) .Values.extraEnv) | nindent 6 }}
      {{- with .Values.extraEnvFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      ports:
        - { name: grpc, containerPort: 7730 }
        - { name: peer, containerPort: 7731 }
        - { name: http, containerPort: 7732 }
        {{- if $gearman.enabled }}
        - { name: gearman, containerPort: 4730 }
        {{- end }}
      lifecycle: { preStop: { exec: { command: [sleep, {{ quote .Values.preStopSeconds }}] } } }
      {{- range $name, $probe := include "gearmesh.probes" . | fromYaml }}
      {{ $name }}: {{ include "gearmesh.overridden" (list $probe (index $.Values $name)) }}
      {{- end }}
      resources: {{ toJson .Values.resources }}
      volumeMounts:
        - { name: data, mountPath: /data }
        {{- if $tls }}
        {{- include "gearmesh.adminMounts" . | nindent 8 }}
        {{- end }}
        - { name: gearmesh-account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
        {{- if $accounts.enabled }}
        - { name: gearmesh-kubernetes, mountPath: /run/gearmesh/kubernetes, readOnly: true }
        {{- end }}
        {{- include "gearmesh.items" .Values.extraVolumeMounts | nindent 8 }}
  volumes:
    {{- if $tls }}
    {{- include "gearmesh.secretVolume" (list "gearmesh-tls" .Values.tls.secretName "tls.crt" "tls.key" "ca.crt") | nindent 4 }}
    {{- include "gearmesh.secretVolume" (list "gearmesh-admin" .Values.adminSecretName "token") | nindent 4 }}
    {{- end }}
    - name: gearmesh-account
      projected:
        defaultMode: 288
        sources:
          - serviceAccountToken: { path: token, expirationSeconds: 3607 }
          - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
          - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
    {{- if $accounts.enabled }}
    - name: gearmesh-kubernetes
      projected:
        defaultMode: 288
        sources:
          - serviceAccountToken: { path: token }
          - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
    {{- end }}
    {{- if .Values.restore.from }}
    {{- include "gearmesh.storeVolumes" . | nindent 4 }}
    {{- end }}
    {{- include "gearmesh.items" .Values.extraVolumes | nindent 4 }}
{{- end }}

{{- define "gearmesh.probes" -}}
startupProbe:
  httpGet: { path: /startupz, port: http }
  periodSeconds: 2
  timeoutSeconds: 3
  failureThreshold: 300
  terminationGracePeriodSeconds: 45
readinessProbe:
  httpGet: { path: /readyz, port: http }
  periodSeconds: 2
  timeoutSeconds: 3
  failureThreshold: 2
livenessProbe:
  httpGet: { path: /livez, port: http }
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
  terminationGracePeriodSeconds: 45
{{- end }}

{{- define "gearmesh.nodeEnv" -}}
{{- $accounts := .Values.serviceAccountTokens -}}
- { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
- { name: NODE_OPTIONS }
{{- if include "gearmesh.tls" . }}
- { name: GEARMESH_TLS_CERT, value: /run/gearmesh/tls/tls.crt }
- { name: GEARMESH_TLS_KEY, value: /run/gearmesh/tls/tls.key }
- { name: GEARMESH_TLS_PEER_CA, value: /run/gearmesh/tls/ca.crt }
- { name: GEARMESH_ADMIN_TOKEN_FILE, value: /run/gearmesh/admin/token }
{{- include "gearmesh.adminEnv" . | nindent 0 }}
{{- end }}
- { name: GEARMESH_JOIN, value: "true" }
- { name: GEARMESH_SCALE_WITH, value: gearmesh }
- { name: TMPDIR, value: /data }
- { name: GEARMESH_POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
{{- if $accounts.enabled }}
- { name: GEARMESH_OIDC_ISSUER, value: {{ quote $accounts.issuer }} }
- { name: GEARMESH_OIDC_AUDIENCE, value: gearmesh.$(POD_NAMESPACE) }
- { name: GEARMESH_OIDC_JWKS, value: "https://kubernetes.default.svc/openid/v1/jwks" }
- { name: GEARMESH_OIDC_CA, value: /run/gearmesh/kubernetes/ca.crt }
- { name: GEARMESH_OIDC_TOKEN_FILE, value: /run/gearmesh/kubernetes/token }
{{- end }}
{{- end }}

{{/*
The init container of a restore. The values may have been forgotten, so an empty volume of gearmesh-0 does not prove that a restore is
wanted. It is skipped if another node has data, and refused if the restored cluster has written backups.
*/}}
{{- define "gearmesh.restore" -}}
{{- $tls := include "gearmesh.tls" . -}}
- name: restore
  {{- include "gearmesh.container" . | nindent 2 }}
  command:
    - sh
    - -c
    - |
      trap 'exit 143' TERM
      [ "$HOSTNAME" = gearmesh-0 ] || exit 0
      [ ! -e /data/restore-skipped ] || exit 0
      gearmesh='node /opt/gearmesh/gearmesh.mjs'
      skip() { echo "$1, so nothing is restored."; touch /data/restore-skipped; exit 0; }
      if [ ! -e /data/gearmesh/identity ]; then
        for peer in {{ range untilStep 1 (int (min .Values.replicas 3)) 1 }}gearmesh-{{ . }} {{ end }}; do
          while :; do
            $gearmesh whoami --endpoint gearmesh:7730 --timeout 2s >/dev/null 2>&1 && skip "The cluster runs"
            case `node -e 'fetch(process.argv[1], { signal: AbortSignal.timeout(5000) }).then((one) => one.text()).then(console.log, () => {})' \
              "http://$peer.gearmesh-peers.{{ .Release.Namespace }}.svc:7732/readyz"` in
              *'phase: forming'*) break ;;
              *'phase: ready'* | *'phase: catching-up'*) skip "$peer has the data of a cluster" ;;
            esac
            echo "Waiting for $peer, which may have the data of a cluster."
            sleep 1
          done
        done
        {{- with .Values.backup.to }}
        $gearmesh backup list {{ squote (replace "'" "'\\''" .) }} --since=1s{{ if $.Values.backup.keySecretName }} --key-file=/run/gearmesh/backup/key{{ end }}
        if [ $? != 3 ]; then
          echo "backup.to is not an empty store. If it has the newer backups, set restore.from to it, and backup.to to a new store." >&2
          exit 7
        fi
        {{- end }}
      fi
      exec $gearmesh backup restore "$@"
    - restore
  args:
    - {{ quote .Values.restore.from }}
    - --data-dir=/data/gearmesh
    - --id=gearmesh-0
    - --if-empty
    {{- with .Values.restore.toTime }}
    - {{ printf "--to-time=%s" . | quote }}
    {{- end }}
    {{- if .Values.backup.keySecretName }}
    - --key-file=/run/gearmesh/backup/key
    {{- end }}
    {{- with .Values.restore.tokens }}
    - --{{ . }}-tokens
    {{- end }}
  {{- $variables := print "- { name: TMPDIR, value: /data }\n" (and $tls (include "gearmesh.adminEnv" .)) }}
  {{- include "gearmesh.env" (list $variables .Values.backup.extraEnv) | nindent 2 }}
  {{- with .Values.backup.envSecretName }}
  envFrom: [{ secretRef: { name: {{ quote . }} } }]
  {{- end }}
  resources: {{ toJson .Values.resources }}
  volumeMounts:
    - { name: data, mountPath: /data }
    {{- if $tls }}
    {{- include "gearmesh.adminMounts" . | nindent 4 }}
    {{- end }}
    {{- include "gearmesh.storeMounts" . | nindent 4 }}
    {{- include "gearmesh.items" .Values.extraVolumeMounts | nindent 4 }}
{{- end }}
