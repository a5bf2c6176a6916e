# Gives the alerts about jobs and quotas the Kubernetes namespace as their label "namespace", like all other alerts:
# docs/operating/kubernetes-clients.md#route-alerts. List this component after components/monitoring.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replacements:
  - source:
      kind: PrometheusRule
      name: gearmesh
      fieldPath: spec.groups.0.rules.[alert=GearmeshNoLeader].labels.namespace
    targets:
      - select: { kind: PrometheusRule, name: gearmesh }
        fieldPaths:
          - spec.groups.0.rules.[alert=GearmeshJobsWithoutWorkers].labels.namespace
          - spec.groups.0.rules.[alert=GearmeshFunctionFailing].labels.namespace
          - spec.groups.0.rules.[alert=GearmeshJobsFailed].labels.namespace
          - spec.groups.0.rules.[alert=GearmeshQuotaNear].labels.namespace
        options: { create: true }
