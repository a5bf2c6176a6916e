# Configuration of Prometheus for deploy/compose.yaml. For another cluster, copy the job "gearmesh" and list your own nodes.
global:
  scrape_interval: 5s
  scrape_timeout: 4s
  evaluation_interval: 15s

# http://localhost:9090/alerts shows the alerts. To send them, add your Alertmanager under "alerting".
rule_files:
  - prometheus-rules.yml

scrape_configs:
  # The alerting rules select this name. If there are several clusters, name the scrape job of each one "gearmesh/NAME".
  - job_name: gearmesh
    # Keeps the label "namespace" of the metrics, which is the namespace of jobs, even if the target has the same label.
    honor_labels: true
    scheme: https
    # The client certificate needs the role monitor for all namespaces. For an API token, set authorization.credentials_file
    # instead of cert_file and key_file. The paths are relative to this file.
    tls_config:
      ca_file: secrets/ca.crt
      cert_file: secrets/prometheus.crt
      key_file: secrets/prometheus.key
    static_configs:
      - targets: ["n0:7732", "n1:7732", "n2:7732"]
    relabel_configs:
      # Grafana shows the label "instance" as the name of the node.
      - source_labels: [__address__]
        regex: '([^:]+):\d+'
        target_label: instance
        replacement: $1

  - job_name: prometheus
    static_configs:
      - targets: ["localhost:9090"]
