import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nodeSubject } from '../../../src/tools/cli/certs/subjects.js';
import { faultsAfter, objects, replaceArgument, resourcesOf, set, type Tree } from './manifests.js';
import { script, textOf } from './scripts.js';

const { moveFaults } = await script<{ moveFaults(steps: Iterable<[string, Tree[]]>): string[] }>(
  'manifest-security.mjs',
);

const POD = 'spec.template.spec';
const TLS = `${POD}.volumes.0.secret`;
const MOUNT = `${POD}.containers.0.volumeMounts.1`;
const SCRAPE = 'spec.podMetricsEndpoints.0';

describe('the rules for TLS and credentials in k8s/', () => {
  it.each<[string, string, unknown, string]>([
    ['StatefulSet', `${MOUNT}.mountPath`, '/x', 'tls-key: no mounted volume contains'],
    ['StatefulSet', `${MOUNT}.subPath`, 'tls.crt', 'subPath prevents updates'],
    ['StatefulSet', `${TLS}.defaultMode`, 440, 'expected the mode 0440'],
    ['StatefulSet', `${TLS}.items.3`, { key: 'ca.key', path: 'ca.key' }, 'ca.key is mounted, but'],
    ['StatefulSet', `${TLS}.secretName`, 'gearmesh-ca', 'none for a node is stored'],
    ['StatefulSet', `${POD}.containers.0.env.6.value`, '', 'unless GEARMESH_TLS_CA equals'],
    ['StatefulSet', `${POD}.containers.0.env.7.value`, '/x', 'unless GEARMESH_TOKEN_FILE equals'],
    ['StatefulSet', 'metadata.namespace', 'other', 'not valid for gearmesh-2.gearmesh-peers.other.svc'],
    ['Service', 'spec.ports.0.appProtocol', 'kubernetes.io/h2c', 'expected the appProtocol https'],
    ['PodMonitor', `${SCRAPE}.scheme`, undefined, 'the nodes require TLS'],
    ['PodMonitor', `${SCRAPE}.scheme`, 'http', 'would be sent in plain text'],
    ['PodMonitor', `${SCRAPE}.tlsConfig.insecureSkipVerify`, true, 'must verify the nodes'],
    ['PodMonitor', `${SCRAPE}.tlsConfig.ca.secret.key`, 'tls.crt', 'must verify the nodes'],
    ['PodMonitor', `${SCRAPE}.tlsConfig.serverName`, undefined, 'without serverName'],
    ['PodMonitor', `${SCRAPE}.tlsConfig.serverName`, 'metrics', 'not valid for metrics'],
    ['PodMonitor', `${SCRAPE}.authorization`, undefined, 'needs a token'],
    ['PodMonitor', `${SCRAPE}.authorization.credentials.name`, 'gearmesh-admin', 'needs a token'],
    ['Certificate', 'spec.usages', ['server auth'], '"client auth" is missing'],
    ['Certificate', 'spec.dnsNames.0', '*.some-namespace.svc', 'not valid for gearmesh-0.'],
    ['Certificate', 'spec.ipAddresses', undefined, 'not valid for 127.0.0.1'],
    ['Certificate', 'spec.issuerRef.kind', 'ClusterIssuer', 'must be a CA of this cluster'],
    ['Certificate/gearmesh-ca', 'spec.privateKey.rotationPolicy', undefined, 'must keep its key'],
  ])('reject %s with %s = %j', (kind, path, value, message) => {
    expect(faultsAfter(kind, set(path, value))).toContain(message);
  });

  it('reject --insecure in the base, whose services announce TLS', () => {
    const found = faultsAfter('StatefulSet', (one) =>
      replaceArgument(one, '--cluster-name=gearmesh', '--insecure'),
    );
    expect(found).toContain('expected the appProtocol tcp');
  });

  it('reject a move to TLS that skips the mixed step or ends early', () => {
    expect(moveFaults([['new', objects()]])).toEqual([
      'new: old and new pods cannot connect',
      'new: Prometheus cannot scrape the old pods',
    ]);
    const mixed = resourcesOf('k8s/base');
    const nodes = mixed.find(({ kind }) => String(kind) === 'StatefulSet')!;
    set('spec.template.spec.containers.0.args', ['--insecure'])(nodes);
    expect(moveFaults([['mixed', mixed]])).toEqual(['the last step still accepts plain text']);
  });
});

describe('the commands of the manual for Kubernetes', () => {
  const page = ['docs/operating/kubernetes.md', 'docs/operating/kubernetes-clients.md']
    .map((path) => textOf(path).replaceAll('\\\n', ''))
    .join('\n');

  it('create a certificate for all hosts of the nodes', () => {
    const { hosts } = nodeSubject(/--node +"(.+)"/.exec(page)![1]!.replaceAll('$ns', 'some-namespace'))[0]!;
    const found = faultsAfter('Certificate', (one) => {
      set(
        'spec.dnsNames',
        hosts.filter((host) => isIP(host) === 0),
      )(one);
      set('spec.ipAddresses', hosts.filter(isIP))(one);
    });
    expect(found).toBe('');
  });

  it('store the token for Prometheus without a line feed', () => {
    const cwd = mkdtempSync(join(tmpdir(), 'gearmesh-metrics-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const [, commands] = /## Metrics\n.*?\n\$ ([^\n]*)/s.exec(page)!;
    const standIns = `admin() { echo gm_secret; }; kubectl() { for last; do :; done; cat "\${last##*=}"; }`;
    const input = `mkdir secrets; ${standIns}\n${commands}`;
    expect(execFileSync('sh', { cwd, input, encoding: 'utf8' })).toBe('gm_secret');
  });

  it('create exactly the Secrets and keys that the manifests use', () => {
    const created = [...page.matchAll(/create secret generic (\S+)(.*)/g)].flatMap(([, name, flags]) =>
      [...flags!.matchAll(/--from-file=([\w.]+)=/g)].map(([, key]) => `${name}/${key}`),
    );
    const specOf = (kind: string): Tree => objects().find((one) => String(one.kind) === kind)!.spec!;
    const mounted = specOf('StatefulSet').template!.spec!.volumes!.flatMap(
      ({ secret }) => secret?.items?.map(({ key }) => `${secret.secretName}/${key}`) ?? [],
    );
    const { name, key } = specOf('PodMonitor').podMetricsEndpoints![0]!.authorization!.credentials!;
    expect(created.sort()).toEqual([...mounted, `${name}/${key}`].sort());
  });
});
