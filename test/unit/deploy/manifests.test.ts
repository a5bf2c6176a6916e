import { describe, expect, it } from 'vitest';
import { LAST_RELEASE } from '../../support/releases/recorded.js';
import { faults, faultsAfter, objects, replaceArgument, resourcesOf, set, type Tree } from './manifests.js';
import { script } from './scripts.js';

const { upgradeFaults } = await script<{
  upgradeFaults(released: readonly Tree[], objects: readonly Tree[]): string[];
}>('manifest-rules.mjs');

describe('the rules for k8s/', () => {
  it('find no faults in the base', () => {
    expect(faults(objects())).toEqual([]);
  });

  const POD = 'spec.template.spec';
  const C = `${POD}.containers.0`;
  it.each<[string, string, (object: Tree) => void, string]>([
    [
      'pod labels that the selector does not match',
      'StatefulSet',
      set('spec.template.metadata.labels', { a: 'b' }),
      'does not match the labels',
    ],
    [
      'pods that start one after the other',
      'StatefulSet',
      set('spec.podManagementPolicy', 'OrderedReady'),
      'in parallel',
    ],
    ['a partition', 'StatefulSet', set('spec.updateStrategy.rollingUpdate.partition', 2), 'reports success'],
    [
      'nodes that stop at once',
      'StatefulSet',
      (s) => replaceArgument(s, '--cluster-name=gearmesh', '--scale-with=other'),
      'take the majority',
    ],
    [
      'nodes that listen only on IPv4',
      'StatefulSet',
      (s) => replaceArgument(s, '--cluster-name=gearmesh', '--pod-ip='),
      'the listen address for http is 0.0.0.0',
    ],
    [
      'a mount of an undeclared volume',
      'StatefulSet',
      set(`${C}.volumeMounts.0.name`, 'x'),
      'volume x is mounted but not declared',
    ],
    [
      'a data directory outside of the volume',
      'StatefulSet',
      set(`${C}.volumeMounts.0.mountPath`, '/x'),
      'not on a volume',
    ],
    [
      'a missing headless service',
      'StatefulSet',
      set('spec.serviceName', 'x'),
      'expected one object Service/x, found 0',
    ],
    [
      'a grace period that is too short',
      'StatefulSet',
      set(`${POD}.terminationGracePeriodSeconds`, 34),
      'must be at least 35',
    ],
    [
      'a missing grace period',
      'StatefulSet',
      set(`${POD}.terminationGracePeriodSeconds`, undefined),
      'must be at least 35',
    ],
    [
      'ports that are open without mutual TLS',
      'StatefulSet',
      set(`${C}.env`, []),
      'is open to other machines',
    ],
    [
      'a drain timeout above the grace period',
      'StatefulSet',
      (s) => {
        set(`${POD}.terminationGracePeriodSeconds`, 45)(s);
        replaceArgument(s, '--cluster-name=gearmesh', '--drain-timeout-ms=60s');
      },
      '75',
    ],
    ['fewer pods than founders', 'StatefulSet', set('spec.replicas', 2), 'the peers are'],
    [
      'fewer than three founders',
      'StatefulSet',
      (s) => replaceArgument(s, '--replicas=3', '--replicas=2'),
      'the peers are',
    ],
    ['an unknown flag', 'StatefulSet', (s) => replaceArgument(s, '--replicas', '--replica'), 'is not a flag'],
    [
      'an invalid value',
      'StatefulSet',
      (s) => replaceArgument(s, '--replicas=3', '--replicas=x'),
      'replicas = "x"',
    ],
    [
      'peer addresses without the namespace',
      'StatefulSet',
      (s) => replaceArgument(s, '.$(POD_NAMESPACE).svc', ''),
      'the peers are',
    ],
    [
      'an undefined variable',
      'StatefulSet',
      (s) => replaceArgument(s, '$(POD_NAMESPACE)', '$(X)'),
      'which env does not set',
    ],
    [
      'a gRPC address on loopback',
      'StatefulSet',
      (s) => replaceArgument(s, 'grpc=0.0.0.0', 'grpc=127.0.0.1'),
      'other pods cannot reach',
    ],
    [
      'a listen port that is not the container port',
      'StatefulSet',
      (s) => replaceArgument(s, 'http=0.0.0.0:7732', 'http=0.0.0.0:7733'),
      'the listen address for http is 0.0.0.0:7733',
    ],
    [
      'an unknown environment variable',
      'StatefulSet',
      set(`${C}.env.1`, { name: 'GEARMESH_NONE' }),
      'unknown environment variable GEARMESH_NONE',
    ],
    [
      'a probe of the wrong path',
      'StatefulSet',
      set(`${C}.livenessProbe.httpGet.path`, '/readyz'),
      'livenessProbe: it must',
    ],
    [
      'a probe of an unknown port',
      'StatefulSet',
      set(`${C}.readinessProbe.httpGet.port`, 'web'),
      'has no port web',
    ],
    [
      'pods that may run as root',
      'StatefulSet',
      set(`${POD}.securityContext.runAsNonRoot`, false),
      'runAsNonRoot',
    ],
    [
      'a user that is not that of the image',
      'StatefulSet',
      set(`${POD}.securityContext.runAsUser`, 1000),
      "the image's user",
    ],
    ['no seccomp profile', 'StatefulSet', set(`${POD}.securityContext.seccompProfile`, undefined), 'seccomp'],
    [
      'a writable root file system',
      'StatefulSet',
      set(`${C}.securityContext.readOnlyRootFilesystem`, false),
      'readOnlyRoot',
    ],
    [
      'capabilities that are not dropped',
      'StatefulSet',
      set(`${C}.securityContext.capabilities`, { drop: [] }),
      'capabilities',
    ],
    ['no memory limit', 'StatefulSet', set(`${C}.resources.limits`, undefined), 'memory must be'],
    ['pods that can share a machine', 'StatefulSet', set(`${POD}.affinity`, undefined), 'share a machine'],
    [
      'a mounted service account token',
      'ServiceAccount',
      set('automountServiceAccountToken', true),
      'token must not be mounted',
    ],
    [
      'a peer service that is not headless',
      'Service/gearmesh-peers',
      set('spec.clusterIP', undefined),
      'must be headless',
    ],
    [
      'a peer service that hides nodes before they are ready',
      'Service/gearmesh-peers',
      set('spec.publishNotReadyAddresses', false),
      'not ready',
    ],
    ['a service without a selector', 'Service', set('spec.selector', {}), 'does not match the pods'],
    [
      'a service port with another target',
      'Service',
      set('spec.ports.0.targetPort', 'http'),
      'is not the container',
    ],
    ['a service port with another number', 'Service', set('spec.ports.0.port', 80), 'port grpc (80)'],
    [
      'a disruption budget that allows the loss of the majority',
      'PodDisruptionBudget',
      set('spec.maxUnavailable', 2),
      'maxUnavailable is 2, expected 1 to 1',
    ],
    [
      'a disruption budget with another selector',
      'PodDisruptionBudget',
      set('spec.selector', { matchLabels: {} }),
      'its selector',
    ],
    [
      'a peer port that is open to all pods',
      'NetworkPolicy',
      set('spec.ingress.0.from.0.podSelector', {}),
      'reach the peer port',
    ],
    [
      'a peer port that is open to all addresses',
      'NetworkPolicy',
      set('spec.ingress.0.from', undefined),
      'reach the peer port',
    ],
    [
      'a port that the network policy closes',
      'NetworkPolicy',
      set('spec.ingress.2', { ports: [{ port: 'x' }] }),
      'port http is unreachable',
    ],
    [
      'a network policy that opens all ports',
      'NetworkPolicy',
      set('spec.ingress.1.ports', undefined),
      'opens all ports',
    ],
    [
      'a monitor of an unknown port',
      'PodMonitor',
      set('spec.podMetricsEndpoints.0.port', 'x'),
      'has no port x',
    ],
    [
      'alert rules that differ from deploy/',
      'PrometheusRule',
      set('spec.groups.0.rules.0.expr', 'up'),
      'differ from deploy/',
    ],
    [
      'a monitor that drops labels',
      'PodMonitor',
      set('spec.podMetricsEndpoints.0.honorLabels', false),
      'would be lost',
    ],
  ])('find faults in the manifests: %s', (_what, kind, change, message) => {
    expect(faultsAfter(kind, change)).toContain(message);
  });

  it('find missing and duplicate objects, and paths that nodes do not serve', () => {
    const without = objects().filter((one) => String(one.kind) !== 'NetworkPolicy');
    expect(faults(without)).toEqual(['expected one object NetworkPolicy/gearmesh, found 0']);
    expect(faults([...objects(), objects()[0]!])).toContain('ServiceAccount/gearmesh is a duplicate');
    expect(faults(objects(), ['/metrics', '/livez', '/readyz'])).toEqual([
      'startupProbe: the node does not serve /startupz',
    ]);
  });
});

describe('an upgrade of k8s/base', () => {
  const released = (): Tree[] => resourcesOf(`test/fixtures/releases/${LAST_RELEASE}/k8s`);
  const upgrade = (kind: string, change: (object: Tree) => void): string[] => {
    const list = resourcesOf('k8s/base');
    change(list.find((one) => String(one.kind) === kind)!);
    return upgradeFaults(released(), list);
  };

  it('can be applied over the last release', () => {
    expect(upgradeFaults(released(), resourcesOf('k8s/base'))).toEqual([]);
  });

  it.each<[string, string, (object: Tree) => void, string]>([
    [
      'pod management policy',
      'StatefulSet',
      set('spec.podManagementPolicy', 'OrderedReady'),
      'spec.podManagementPolicy cannot',
    ],
    [
      'selector of the StatefulSet',
      'StatefulSet',
      set('spec.selector.matchLabels.a', 'b'),
      'spec.selector cannot change',
    ],
    [
      'history limit of the StatefulSet',
      'StatefulSet',
      set('spec.revisionHistoryLimit', 3),
      'spec.revisionHistoryLimit cannot',
    ],
    [
      'type of the update strategy',
      'StatefulSet',
      set('spec.updateStrategy', { type: 'OnDelete' }),
      'updateStrategy.type',
    ],
    [
      'address of the service',
      'Service',
      set('spec.clusterIP', 'None'),
      'Service/gearmesh: spec.clusterIP cannot change',
    ],
    [
      'name of the network policy',
      'NetworkPolicy',
      set('metadata.name', 'x'),
      'NetworkPolicy/gearmesh is part of the release',
    ],
  ])('must not change: %s', (_what, kind, change, message) => {
    expect(upgrade(kind, change)).toEqual([expect.stringContaining(message)]);
  });
});
