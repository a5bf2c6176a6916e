{{- /* Renders no object. Refuses values that contradict each other, and changes that the running cluster cannot follow. */ -}}

{{- $backup := .Values.backup }}
{{- if and (or $backup.schedule $backup.follow $backup.keep) (not $backup.to) }}
  {{- fail "backup.to: expected a store, because backup.schedule, backup.follow or backup.keep is set" }}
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
{{- if and .Values.serviceAccountTokens.enabled (not (include "gearmesh.tls" .)) }}
  {{- fail "serviceAccountTokens.enabled needs TLS: set tls.source to secret or cert-manager" }}
{{- end }}

{{- /* "helm template" finds no StatefulSet. The nodes then still keep their majority, by delaying their stops. */}}
{{- with $set := lookup "apps/v1" "StatefulSet" .Release.Namespace "gearmesh" }}
  {{- $before := int $set.spec.replicas }}
  {{- $after := int $.Values.replicas }}
  {{- $kubectl := printf "kubectl -n %s" $.Release.Namespace }}
  {{- $admin := printf "%s exec gearmesh-0 -- node /opt/gearmesh/gearmesh.mjs" $kubectl }}

  {{- /* The state of each pod: "ready", "not ready" if its node runs, or the reason why it does not run. */}}
  {{- $states := list }}
  {{- range $i := until $before }}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "gearmesh-%d" $i) }}
    {{- $state := dig "status" "phase" "missing" $pod }}
    {{- range dig "status" "containerStatuses" list $pod }}
      {{- if eq .name "gearmesh" }}
        {{- $state = dig "state" "waiting" "reason" (ternary "not ready" "starting" (default false .started)) . }}
      {{- end }}
    {{- end }}
    {{- range dig "status" "conditions" list $pod }}
      {{- if and (eq .type "Ready") (eq .status "True") }}
        {{- $state = "ready" }}
      {{- end }}
    {{- end }}
    {{- $states = append $states $state }}
  {{- end }}

  {{- if and (ne $after $before) (gt $before 0) (not (contains "GEARMESH_SCALE_WITH" (toJson $set.spec.template))) }}
    {{- fail (printf "replicas = %d: the running nodes cannot change their members. Upgrade with replicas = %d first, and then run: %s cluster upgrade" $after $before $admin) }}
  {{- end }}

  {{- /* A removed node runs and is not ready, while the remaining nodes are ready. */}}
  {{- if and (lt $after 3) (lt $after $before) }}
    {{- $leaving := list }}
    {{- $isRemoved := true }}
    {{- range $i, $state := $states }}
      {{- if ge $i $after }}{{ $leaving = append $leaving (printf "gearmesh-%d" $i) }}{{ end }}
      {{- if ne $state (ternary "not ready" "ready" (ge $i $after)) }}{{ $isRemoved = false }}{{ end }}
    {{- end }}
    {{- if not $isRemoved }}
      {{- fail (printf "replicas = %d: fewer than 3 nodes tolerate no failure, so the others are not removed automatically. Remove them, and repeat the upgrade when their pods run and are not ready: %s cluster remove %s" $after $admin (join " " $leaving)) }}
    {{- end }}
  {{- end }}

  {{- /* Kubernetes replaces the pods from the last to the first, so only those below the last ready pod stay down. */}}
  {{- $isChanged := ne (dig "metadata" "annotations" "checksum/pod" "" $set) (sha256sum (include "gearmesh.nodePod" $)) }}
  {{- $isUnfinished := lt (int (dig "status" "updatedReplicas" 0 $set)) $before }}
  {{- $count := int (min $before $after) }}
  {{- if and $.Values.requireReadyPods (or $isChanged $isUnfinished) (ge $count 3) }}
    {{- $down := list }}
    {{- range $i, $state := slice $states 0 $count }}
      {{- if ne $state "ready" }}
        {{- $down = append $down (printf "gearmesh-%d (%s)" $i $state) }}
      {{- else if le (sub $count (add1 (len $down))) (div $count 2) }}
        {{- fail (printf "the restart of a pod would leave no majority without %s. Repair that first; \"%s describe pod\" shows the cause. If this upgrade is the repair, set requireReadyPods=false: docs/operating/kubernetes.md#if-a-pod-is-down" (join ", " $down) $kubectl) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
