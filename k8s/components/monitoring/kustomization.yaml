# Metrics and alerts for the Prometheus operator. If your Prometheus selects monitors and rules by a label, add this label to
# the PodMonitor and the PrometheusRule. The rules apply to all Gearmesh clusters that a Prometheus watches. A second
# copy of the rules, from the overlay of another cluster, causes no additional notifications.
#
# Unless the nodes accept plain text, list components/monitoring-tls after this component.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - podmonitor.yaml
  - prometheusrule.yaml
