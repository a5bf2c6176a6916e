# Three nodes with Prometheus and Grafana, for tests on one machine:
#   docker compose -f deploy/compose.yaml up --build
# gRPC: localhost:7730, :7740, :7750. Give clients all three addresses, so that they continue when a node stops.
# Metrics and probes: localhost:7732, :7742, :7752. Prometheus: localhost:9090. Grafana: localhost:3000.
# There is no encryption and no authentication. The ports are therefore published only on loopback, and no other containers
# may use this network.
name: gearmesh

x-node: &node
  image: gearmesh:0.2.0-dev
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  command:
    - server
    - --id-from-hostname
    - --peers-template=n{i}:7731
    - --replicas=3
    - --listen-peer=0.0.0.0:7731
    - --insecure
  restart: unless-stopped
  # Longer than drain-timeout-ms (20 s), so that an orderly stop is never interrupted.
  stop_grace_period: 45s
  # The node divides this memory between jobs and heap. It needs at least 384m.
  mem_limit: 1g
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  n0:
    <<: *node
    hostname: n0
    volumes: ["n0:/data"]
    ports: ["127.0.0.1:7730:7730", "127.0.0.1:7732:7732"]
  n1:
    <<: *node
    hostname: n1
    volumes: ["n1:/data"]
    ports: ["127.0.0.1:7740:7730", "127.0.0.1:7742:7732"]
  n2:
    <<: *node
    hostname: n2
    volumes: ["n2:/data"]
    ports: ["127.0.0.1:7750:7730", "127.0.0.1:7752:7732"]

  prometheus:
    image: prom/prometheus:v3.5.0
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=7d
    restart: unless-stopped
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus-rules.yml:/etc/prometheus/prometheus-rules.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:11.6.0
    restart: unless-stopped
    environment:
      # Grafana is reachable only from this machine, so no login is needed. Users cannot change anything.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/gearmesh.json
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    ports: ["127.0.0.1:3000:3000"]

volumes:
  n0: {}
  n1: {}
  n2: {}
  prometheus: {}
  grafana: {}
