{{- /*
Refuses a step below three nodes where upgrade-checks.yaml cannot see the cluster. Argo CD runs the hook before each sync, also
before the first, so the pod needs no other object of the chart.
*/ -}}
{{- if and (lt (int .Values.replicas) 3) (not (lookup "apps/v1" "StatefulSet" .Release.Namespace "gearmesh")) -}}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh-shrink-check" (dict "annotations" $hook)) | nindent 2 }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      {{- include "gearmesh.podLabels" (list . (dict "app.kubernetes.io/name" "gearmesh-shrink-check")) | nindent 6 }}
    spec:
      {{- include "gearmesh.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "gearmesh.container" . | nindent 10 }}
          resources: { requests: { cpu: 50m, memory: 128Mi }, limits: { memory: 128Mi } }
          command:
            - node
            - --input-type=module
            - --eval
            - |
              const replicas = {{ .Values.replicas }};
              const stateOf = (i) =>
                fetch(`http://gearmesh-${i}.gearmesh-peers.{{ .Release.Namespace }}.svc:7732/readyz`, { signal: AbortSignal.timeout(20000) }).then(
                  ({ ok }) => (ok ? 'ready' : 'not ready'),
                  ({ cause }) => (cause?.code === 'ENOTFOUND' ? 'absent' : 'unreachable'),
                );
              const states = await Promise.all([0, 1, 2, 3, 4, 5, 6].map(stateOf));
              const leaving = [...states.keys()].filter((i) => i >= replicas && states[i] !== 'absent');
              // A removed node runs and is not ready, while the remaining nodes are ready.
              const isServing = states.slice(0, replicas).every((state) => state === 'ready');
              if (leaving.every((i) => isServing && states[i] === 'not ready')) process.exit(0);
              const names = leaving.map((i) => `gearmesh-${i}`).join(' ');
              console.error(`replicas = ${replicas}: first run "gearmesh cluster remove ${names}". The pods are: ${states.join(', ')}`);
              process.exit(1);
{{- end }}
