endpoints: [127.0.0.1:17482]
functions:
  cron/crontab/echo-9311:
    # imported from /etc/crontab:4
    run: [/bin/bash, -c, echo "sales of $(date +%F)" >> /var/log/sales]
    as: www-data
    environment:
      SHELL: /bin/bash
      TMPDIR: /tmp
      PATH: /usr/local/bin:/usr/bin:/bin
      GREETING: hello {name}
    new-privileges: true
    emulate: cron
    content-type: text/plain
  cron/crontab/df-1eed:
    # imported from /etc/crontab:5
    run: [/bin/bash, -c, "cd /srv && df | awk '{{print}}' # größe"]
    as: www-data
    environment:
      SHELL: /bin/bash
      TMPDIR: /tmp
      PATH: /usr/local/bin:/usr/bin:/bin
      GREETING: hello {name}
    new-privileges: true
    emulate: cron
    content-type: text/plain
  cron/crontab/cat-72bd:
    # imported from /etc/crontab:6
    run: [/bin/sh, -c, printf %s "$0" | "$@", "first line\nsecond line\n", /bin/bash, -c, cat > /srv/note]
    as: root
    environment:
      SHELL: /bin/bash
      TMPDIR: /tmp
      PATH: /usr/local/bin:/usr/bin:/bin
      GREETING: hello {name}
    new-privileges: true
    emulate: cron
    content-type: text/plain
programs:
  cron/crontab/warm-up-fd17:
    # imported from /etc/crontab:7
    run: [/bin/bash, -c, "/srv/warm-up {{copy}}"]
    as: www-data
    environment:
      SHELL: /bin/bash
      TMPDIR: /tmp
      PATH: /usr/local/bin:/usr/bin:/bin
      GREETING: hello {name}
    new-privileges: true
    emulate: cron
    restart: never
    ready-after: 0
  queue:
    # imported from /etc/supervisord:4
    run: [/bin/sh, /srv/worker.sh, "--name=w{copy:2}", two words, "{{copy}}"]
    as: www-data
    directory: /srv
    environment:
      TMPDIR: /tmp
      SUPERVISOR_PROCESS_NAME: queue_{copy:2}
      SITE: shop
      SLOT: "{copy}"
      RATE: 100%
      ANSWER: no
    umask: 027
    new-privileges: true
    emulate: supervisord
    copies: 2
    first-copy: 1
    restart: always
    ready-after: 5s
    stop-signal: QUIT
    stop-group: true
    kill-after: 3600s
    overlap: false
    log: /var/log/queue-{copy}.out
    error-log: /var/log/queue.err
  once:
    # imported from /etc/supervisord:21
    run: [/bin/true]
    as: root
    directory: /
    environment:
      TMPDIR: /tmp
      SITE: shop
    new-privileges: true
    emulate: supervisord
    autostart: false
    restart: on-failure
    start-retries: 3
    normal-exits: [0, 2]
    kill-after: 10s
    overlap: false
