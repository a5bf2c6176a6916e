# Three nodes with TLS and access control, Prometheus and Grafana, for tests on one machine. In the root of the repository:
#   gearmesh certs create deploy/secrets --node nodes=n0,n1,n2 --client prometheus
#   gearmesh access secret deploy/secrets/admin.token
#   docker compose -f deploy/compose.yaml up --build
# Without an installed command gearmesh, run "npm ci" first and write "npx gearmesh". To run commands as the administrator:
#   export GEARMESH_TLS_CA=deploy/secrets/ca.crt GEARMESH_TOKEN_FILE=deploy/secrets/admin.token
# gRPC: localhost:7730, :7740, :7750. Give clients all three addresses, so that they continue when a node stops.
# Dashboard, metrics and probes: https://localhost:7732, :7742, :7752. Prometheus: localhost:9090. Grafana: localhost:3000.
# Prometheus and Grafana have no login, so the ports are published only on loopback.
name: gearmesh

x-program: &program
  image: gearmesh:0.9.0
  # No registry has this image. Only copy-secrets builds it, because simultaneous builds of one tag can fail.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-with-secrets: &with-secrets
  depends_on:
    copy-secrets: { condition: service_completed_successfully }

# Commands in a container, for example with "docker compose exec", run as the administrator.
x-administrator: &administrator
  GEARMESH_TLS_CA: /run/gearmesh/ca.crt
  GEARMESH_TOKEN_FILE: /run/gearmesh/admin.token

x-node: &node
  <<: [*program, *with-secrets]
  command:
    - server
    - --id-from-hostname
    - --peers-template=n{i}:7731
    - --replicas=3
    - --listen-peer=0.0.0.0:7731
    - --tls-cert=/run/gearmesh/nodes.crt
    - --tls-key=/run/gearmesh/nodes.key
    - --tls-peer-ca=/run/gearmesh/ca.crt
    - --tls-client-ca=/run/gearmesh/ca.crt
    - --admin-token-file=/run/gearmesh/admin.token
  environment: *administrator
  restart: unless-stopped
  # Longer than drain-timeout-ms (20 s), so that an orderly stop is never interrupted.
  stop_grace_period: 45s
  # The node divides this memory between jobs and heap. It needs at least 384m.
  mem_limit: 1g

services:
  # Only their owner can read the keys and the token on the host, and the containers run as other users. This service gives
  # each user a copy of the files that it needs. The key of the CA is not copied. After a change of the files:
  #   docker compose -f deploy/compose.yaml run --rm copy-secrets
  copy-secrets:
    <<: *program
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    user: "0:0"
    cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
    network_mode: none
    healthcheck: { disable: true }
    entrypoint: [sh, -ec]
    command:
      - |
        cd /from-host
        install -C -o 10001 -m 400 ca.crt nodes.crt nodes.key admin.token /for-nodes
        install -C -o 65534 -m 400 ca.crt prometheus.crt prometheus.key /for-prometheus
    volumes:
      # If this folder is missing, run the commands at the top. Docker must not create it, because it would belong to root.
      - {
          type: bind,
          source: ./secrets,
          target: /from-host,
          read_only: true,
          bind: { create_host_path: false },
        }
      - node-secrets:/for-nodes
      - prometheus-secrets:/for-prometheus

  n0:
    <<: *node
    hostname: n0
    environment:
      <<: *administrator
      GEARMESH_ADVERTISE_GRPC: localhost:7730
      GEARMESH_ADVERTISE_HTTP: localhost:7732
    volumes: ["n0:/data", "node-secrets:/run/gearmesh:ro"]
    ports: ["127.0.0.1:7730:7730", "127.0.0.1:7732:7732"]
  n1:
    <<: *node
    hostname: n1
    environment:
      <<: *administrator
      GEARMESH_ADVERTISE_GRPC: localhost:7740
      GEARMESH_ADVERTISE_HTTP: localhost:7742
    volumes: ["n1:/data", "node-secrets:/run/gearmesh:ro"]
    ports: ["127.0.0.1:7740:7730", "127.0.0.1:7742:7732"]
  n2:
    <<: *node
    hostname: n2
    environment:
      <<: *administrator
      GEARMESH_ADVERTISE_GRPC: localhost:7750
      GEARMESH_ADVERTISE_HTTP: localhost:7752
    volumes: ["n2:/data", "node-secrets:/run/gearmesh:ro"]
    ports: ["127.0.0.1:7750:7730", "127.0.0.1:7752:7732"]

  # Permits Prometheus to read the metrics. An earlier grant of the role viewer stays.
  grant-prometheus:
    <<: [*program, *with-secrets]
    command: [access, grant, "cert:prometheus", monitor, "--namespace=*", --timeout=2min]
    environment:
      <<: *administrator
      GEARMESH_ENDPOINT: n0:7730,n1:7730,n2:7730
    restart: on-failure
    healthcheck: { disable: true }
    volumes: ["node-secrets:/run/gearmesh:ro"]

  prometheus:
    <<: *with-secrets
    image: prom/prometheus:v3.5.0
    user: "65534:65534"
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=7d
    restart: unless-stopped
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus-rules.yml:/etc/prometheus/prometheus-rules.yml:ro
      - prometheus-secrets:/etc/prometheus/secrets:ro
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
      # Otherwise the HTTP API accepts admin:admin. Volumes of earlier releases already contain that user.
      GF_AUTH_BASIC_ENABLED: "false"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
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
  node-secrets: {}
  prometheus-secrets: {}
  prometheus: {}
  grafana: {}
