# Makes the PodMonitor use TLS and the token in the Secret gearmesh-metrics: docs/operating/kubernetes-clients.md#metrics. List this
# component after components/monitoring.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: podmonitor.yaml
    target: { kind: PodMonitor, name: gearmesh }
