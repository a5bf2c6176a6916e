# Every key of the agent's file in release 0.2.0. Later versions read the values in values.json from it.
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
    keep:
      jobs: 1000
      age: 12h
      ready-after: 3s
  index:
    run: [/srv/index]
    keep: true
