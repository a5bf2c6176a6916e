# Every key of the agent's file in release 0.6.0. Later versions read the values in values.json from it.
endpoints: [n1:7730, "n2:7730,n3:7730"]
namespace: photos
name: studio
user: gearmesh
token-file: /etc/gearmesh/agent.token
tls-ca: system
tls-cert: /etc/gearmesh/agent.crt
tls-key: /etc/gearmesh/agent.key
listen-metrics: "[::1]:7733"
require-limits: yes
stop-after: 2m
kill-after: 500ms
functions:
  resize:
    run: [/usr/bin/convert, "-", -resize, "{width}", "{{literal}}", 7]
    as: www-data
    groups: [adm, 44]
    parameters:
      width: "[0-9]{1,4}"
    at-once: 4
    directory: /srv/photos
    environment:
      LANG: C.UTF-8
      THREADS: 2
    environment-file: /etc/photos.env
    umask: 027
    timeout: 1h
    limits:
      memory: 512M
      processes: 64
      cpu: 150%
      open-files: 1024
      file-size: 2GiB
      nice: -5
      io: idle
    exits:
      1: succeed
      2: fail
      3: release
      4: retry
      75: retry 10m
    content-type: image/png
    new-privileges: off
    stop-after: 1d
    kill-after: 0
  mail/send:
    run: [/usr/bin/php, /srv/mail.php]
    as: 1000
    at-once: 2..8
    keep:
      jobs: 1000
      age: 12h
      ready-after: 3s
      scale-down-after: 90s
  index:
    run: [/srv/index]
    keep: true
  nightly:
    run: [/srv/nightly]
    emulate: cron
programs:
  workers:
    run: [/usr/bin/php, /srv/current/worker.php, 7]
    as: www-data
    groups: [adm, 44]
    directory: /srv/current
    environment:
      LANG: C.UTF-8
    environment-file: /etc/workers.env
    umask: 002
    limits:
      memory: 1G
      processes: 32
      cpu: 50%
      open-files: 4096
      file-size: 10M
      nice: 5
      io: low
    new-privileges: true
    copies: 2 .. 8
    first-copy: 1
    backlog: [resize, mail/send]
    scale-down-after: 5m
    autostart: no
    restart: on-failure
    normal-exits: [0, 2]
    ready-after: 0
    overlap: false
    reload-on: /srv/current
    recycle:
      memory: 256M
      age: 6h
    stop-signal: sigquit
    stop-group: true
    stop-after: 10m
    kill-after: 20s
    log: /var/log/workers.out
    error-log: /var/log/workers.err
  single:
    run: [/srv/single]
    copies: 3
    start-retries: 3
    emulate: supervisord
gearman:
  listen: 127.0.0.2:4731
  nodes: [n1:4730, "[::1]:4730"]
  users: [www-data, 1000]
  tls: false
