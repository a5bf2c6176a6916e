# Each ecosystem gets one pull request a month for its minor updates, and one for each major update.
# The recordings in test/fixtures and the stubs in vendor never change, so they are not listed.
# Dependabot cannot update the argument NODE_IMAGE of the Dockerfiles. Change it together with .ci/node.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /.ci/node, /examples/saas, /site, /test/bench/peers, /test/compat/guides]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: pip
    directories: [/sdk/python, /test/compat/gearman, /test/compat/python]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: gomod
    directories: [/sdk/go, /test/compat/go, /test/compat/go-outbox, /test/fleet/overload/program]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: maven
    directories: [/sdk/java, /examples/java]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: composer
    directories: [/, /sdk/php]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: cargo
    directories: [/examples/rust]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: docker-compose
    directories: [/deploy]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
  - package-ecosystem: github-actions
    directories: [/]
    schedule: { interval: monthly }
    groups: { minor: { update-types: [minor, patch] } }
