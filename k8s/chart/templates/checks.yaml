{{- /* Renders no object. Refuses values that contradict each other. */ -}}

{{- $backup := .Values.backup }}
{{- if and (or $backup.schedule $backup.follow $backup.keep $backup.verifySchedule) (not $backup.to) }}
  {{- fail "backup.to: expected a store, because backup.schedule, backup.follow, backup.keep or backup.verifySchedule is set" }}
{{- end }}
{{- if and $backup.to (not (or $backup.schedule $backup.follow)) }}
  {{- fail "backup.to is set, but nothing writes backups: set backup.schedule or backup.follow" }}
{{- end }}
{{- if and (or (hasPrefix "/" $backup.to) (hasPrefix "/" .Values.restore.from)) (not $backup.claimName) }}
  {{- fail "backup.claimName: expected the name of a volume claim, because the store is a folder" }}
{{- end }}
{{- if and (or .Values.restore.toTime .Values.restore.tokens) (not .Values.restore.from) }}
  {{- fail "restore.from: expected a store, because restore.toTime or restore.tokens is set" }}
{{- end }}
{{- if and $backup.to (eq (clean $backup.to) (clean .Values.restore.from)) }}
  {{- fail "backup.to: expected another store than restore.from, because a store rejects the cluster that was restored from it" }}
{{- end }}
{{- if and .Values.serviceAccountTokens.enabled (not (include "gearmesh.tls" .)) }}
  {{- fail "serviceAccountTokens.enabled needs TLS: set tls.source to secret or cert-manager" }}
{{- end }}
{{- if and .Values.tls.issuerRef (ne .Values.tls.source "cert-manager") }}
  {{- fail "tls.issuerRef has no effect: set tls.source to cert-manager" }}
{{- end }}

{{- $gearman := .Values.gearman | default dict }}
{{- if and (or $gearman.plainText $gearman.clients) (not $gearman.enabled) }}
  {{- fail "gearman.enabled: expected true, because gearman.plainText or gearman.clients is set" }}
{{- end }}
{{- if and $gearman.plainText (include "gearmesh.tls" .) (not (dig "principal" "clients" $gearman)) }}
  {{- fail "gearman.principal: expected a name, because clients in plain text have no certificate" }}
{{- end }}

{{- if and (include "gearmesh.isExternal" .) .Values.networkPolicy.enabled (not (or .Values.networkPolicy.clients $gearman.clients)) }}
  {{- fail (printf "networkPolicy.clients: expected the sources that may use the %s, e.g. [{ ipBlock: { cidr: 10.0.0.0/8 } }]" .Values.service.type) }}
{{- end }}

{{- $service := .Values.service | default dict }}
{{- range list "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- if and (get $service .) (ne (toString $service.type) "LoadBalancer") }}
    {{- fail (printf "service.type: expected LoadBalancer, because service.%s is set" .) }}
  {{- end }}
{{- end }}
{{- if and $service.externalTrafficPolicy (not (include "gearmesh.isExternal" .)) }}
  {{- fail "service.type: expected LoadBalancer or NodePort, because service.externalTrafficPolicy is set" }}
{{- end }}

{{- $stopSeconds := add .Values.preStopSeconds 35 }}
{{- if lt (int (.Values.terminationGracePeriodSeconds | default $stopSeconds)) $stopSeconds }}
  {{- fail (printf "terminationGracePeriodSeconds: expected at least %d, which is preStopSeconds and 35 s for the stop" $stopSeconds) }}
{{- end }}

{{- range $field, $labels := pick .Values "commonLabels" "podLabels" }}
  {{- if hasKey $labels "app.kubernetes.io/name" }}
    {{- fail (printf "%s: remove app.kubernetes.io/name, by which the chart selects its pods" $field) }}
  {{- end }}
{{- end }}

{{- $user := dict "runAsNonRoot" true }}
{{- range list .Values.podSecurityContext .Values.securityContext }}
  {{- $user = include "gearmesh.overridden" (list $user .) | fromJson }}
{{- end }}
{{- if and $user.runAsNonRoot (eq (toString $user.runAsUser) "0") }}
  {{- fail "podSecurityContext.runAsNonRoot: expected false, because runAsUser is 0" }}
{{- end }}

{{- $bytes := dict }}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 }}
{{- range $kind, $amounts := .Values.resources }}
  {{- $text := toString $amounts.memory }}
  {{- $unit := regexFind "[a-zA-Z]*$" $text }}
  {{- $_ := set $bytes $kind (mulf (trimSuffix $unit $text) (get $units $unit) | int64) }}
{{- end }}
{{- if and $bytes.limits (lt $bytes.limits (max (mul 384 $units.Mi) $bytes.requests)) }}
  {{- fail "resources.limits.memory: expected at least 384Mi, and at least resources.requests.memory" }}
{{- end }}

{{- $ports := dict "--listen-grpc" ":7730" "--listen-peer" ":7731" "--listen-http" ":7732" }}
{{- if $gearman.enabled }}{{ $_ := set $ports "--listen-gearman" ":4730" }}{{ end }}
{{- range .Values.extraArgs }}
  {{- $flag := first (splitList "=" .) }}
  {{- if and (eq $flag "--data-dir") (not (regexMatch "=/data(/|$)" .)) }}
    {{- fail "extraArgs: expected a folder below /data for --data-dir, because only that volume belongs to the node" }}
  {{- else if not (hasSuffix (get $ports $flag) .) }}
    {{- fail (printf "extraArgs: expected the port of the Service (%s) for %s" (get $ports $flag) $flag) }}
  {{- end }}
{{- end }}

{{- /* The API server accepts a StatefulSet with wrong volumes, and rejects only its pods. */}}
{{- $volumes := list }}
{{- range .Values.extraVolumes }}
  {{- if or (has .name $volumes) (regexMatch "^(data|tmp|backups|backup-key|gearmesh-(tls|admin|account|kubernetes))$" .name) }}
    {{- fail (printf "extraVolumes: the name %s is in use, choose another" .name) }}
  {{- end }}
  {{- $volumes = append $volumes .name }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
  {{- if not (has .name $volumes) }}
    {{- fail (printf "extraVolumeMounts: expected a volume %s in extraVolumes" .name) }}
  {{- else if regexMatch "^/(data|tmp|backups|run/gearmesh/(tls|admin|backup|kubernetes))(/|$)" .mountPath }}
    {{- fail (printf "extraVolumeMounts: the chart uses the path %s, choose another" .mountPath) }}
  {{- end }}
{{- end }}
