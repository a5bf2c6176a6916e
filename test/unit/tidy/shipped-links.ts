/**
 * Pages and sections that each release names in its alerts, messages, help texts, manifests and protos. Installed releases keep
 * showing them, so they must stay valid. This command lists those of the revision REV:
 *
 *     git grep -ohE 'docs/[a-z/-]+\.md(#[a-z0-9-]+)?' REV -- src cmd deploy k8s proto examples | sort -u
 *
 * Release 0.2.0 also names sections by their titles; they are listed as anchors.
 */
export const SHIPPED_LINKS: Readonly<Record<string, readonly string[]>> = {
  '0.1.0': ['docs/cli.md', 'docs/configuration.md', 'docs/errors.md', 'docs/metrics.md', 'docs/protocol.md'],
  '0.2.0': [
    'docs/agent.md',
    'docs/cli.md',
    'docs/configuration.md',
    'docs/errors.md',
    'docs/kubernetes.md',
    'docs/kubernetes.md#install',
    'docs/kubernetes.md#metrics',
    'docs/kubernetes.md#move-to-tls',
    'docs/kubernetes.md#service-account-tokens',
    'docs/limits.md',
    'docs/metrics.md',
    'docs/operations.md',
    'docs/operations.md#a-certificate-expires',
    'docs/operations.md#a-clock-is-wrong',
    'docs/operations.md#a-disk-is-full',
    'docs/operations.md#a-limit-is-almost-reached',
    'docs/operations.md#a-node-is-not-ready',
    'docs/operations.md#a-node-is-overloaded',
    'docs/operations.md#a-schedule-skipped-its-job',
    'docs/operations.md#access-control-is-not-enforced',
    'docs/operations.md#jobs-wait-and-no-worker-offers-their-function',
    'docs/operations.md#metrics-are-missing',
    'docs/operations.md#no-leader-is-known-or-no-node-answers',
    'docs/operations.md#payloads-or-results-outside-the-log-are-missing',
    'docs/operations.md#replicas-differ',
    'docs/operations.md#upgrades',
    'docs/protocol.md',
    'docs/schedules.md',
    'docs/security.md',
  ],
};
