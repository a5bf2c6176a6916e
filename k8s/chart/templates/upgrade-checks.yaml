{{- /*
Renders no object. Refuses early a change that the running cluster cannot follow. "helm template" and Argo CD find no StatefulSet.
The nodes then still keep their majority, by delaying their stops, and shrink-check.yaml refuses a step below three nodes.
*/}}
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

  {{- if and $.Values.restore.from (has "ready" $states) }}
    {{- fail "restore.from: the cluster runs, and a restore needs empty volumes. Remove the values of \"restore\", or follow docs/operating/kubernetes-backups.md#restore" }}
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
        {{- fail (printf "the restart of a pod would leave no majority without %s. Repair that first; \"%s describe pod\" shows the cause. If this upgrade is the repair, set requireReadyPods=false: docs/operating/kubernetes-updates.md#if-a-pod-is-down" (join ", " $down) $kubectl) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
