# yaml-language-server: $schema=../docs/reference/set-up.schema.json
set: teams
grants:
  - { principal: "group:platform", role: admin }
namespaces:
  shop:
    quota: { jobs: 100000, bytes: 1GiB }
    grants:
      - { principal: "group:shop", role: operator }
      - { principal: "cert:shop-web", role: submitter, function: [mail, sync] }
    queues:
      mail: { rate: 100/min, retry-for: 2d }
      sync:
        key-running: 5
        keys:
          acme: { weight: 3 }
    schedules:
      - { name: nightly, function: sync, cron: "30 2 * * *", zone: Europe/Berlin }
  ml:
    quota: { functions: 500, running: 200 }
    shared-limits:
      llm: { functions: [summarise, translate], cost: 190000, per: 1m }
