/** Goal: the chart renders the same objects as Kustomize, passes the rules for manifests, and rejects wrong values by name. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { NO_HELM } from '../support/kubernetes/control-plane.js';
import { testRules, whyNoPromtool } from '../support/promtool.js';
import { LAST_RELEASE, RELEASES } from '../support/releases/recorded.js';
import { ROOT } from '../support/root.js';
import { life, SCRAPE_SECONDS, scraped } from '../support/scraped-cluster.js';
import { faults, type Tree } from '../unit/deploy/manifests.js';

const NAMESPACE = 'some-namespace';
/** Fields that the API server adds or drops. The chart renders them as they are stored. */
const API_DEFAULTS = ['apiVersion=v1', 'kind=PersistentVolumeClaim', 'volumeMode=Filesystem', 'value='];
/** Only the chart can name its namespace in an alert. */
const OWN_NAMESPACE = /\{\{ if eq \$labels\.job .*?\{\{ end \}\}/;
const textOf = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

function helm(values: object, chart = 'k8s/chart', command = ['template'], namespace = NAMESPACE) {
  const input = JSON.stringify({ image: { repository: 'gearmesh', tag: 'v1' }, ...values });
  const args = [...command, 'gearmesh', chart, '-n', namespace, '-f', '-'];
  // The empty configuration keeps Helm away from any cluster of this machine.
  return spawnSync('helm', args, {
    cwd: ROOT,
    input,
    encoding: 'utf8',
    env: { ...process.env, KUBECONFIG: '/dev/null' },
  });
}

function objectsOf({ status, stdout, stderr }: ReturnType<typeof helm>): Tree[] {
  expect(status, stderr).toBe(0);
  return parseAllDocuments(stdout).flatMap((document) => document.toJS() ?? []);
}

/** Returns the objects by kind and name, without the fields that only one of the two programs writes. */
function comparable(objects: readonly Tree[]): Record<string, unknown> {
  const isOwn = (key: string, value: unknown): boolean =>
    (key === 'namespace' && value === NAMESPACE) ||
    (typeof value === 'string' && API_DEFAULTS.includes(`${key}=${value}`)) ||
    (key === 'annotations' && 'checksum/pod' in (value as object));
  const entries = objects.map((one) => [`${one.kind}/${one.metadata!.name}`, one]);
  return JSON.parse(
    JSON.stringify(Object.fromEntries(entries), (key, value) =>
      isOwn(key, value) ? undefined : value,
    ).replace(OWN_NAMESPACE, ''),
  );
}

describe.skipIf(NO_HELM)('the chart', () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'gearmesh-chart-'));
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  function kustomize(components: readonly string[]): Tree[] {
    const path = (name: string): string => relative(folder, join(ROOT, 'k8s', name));
    const { replacements } = parse(textOf('k8s/overlays/cert-manager/kustomization.yaml'));
    const overlay = {
      namespace: NAMESPACE,
      resources: [path('base')],
      components: components.map((name) => path(`components/${name}`)),
      images: [{ name: 'gearmesh', newTag: 'v1' }],
      replacements: components.includes('cert-manager') ? replacements : [],
    };
    writeFileSync(join(folder, 'kustomization.yaml'), JSON.stringify(overlay));
    return objectsOf(spawnSync('kubectl', ['kustomize', folder], { encoding: 'utf8' }));
  }

  it('is the source of the files in k8s/base', () => {
    const done = spawnSync(process.execPath, ['scripts/k8s-base.mjs', '--check'], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    expect(done).toMatchObject({ status: 0, stderr: '' });
  });

  const monitoring = { enabled: true };
  it.each<[string, object]>([
    ['', {}],
    ['plain-text monitoring', { tls: { source: 'none' }, monitoring }],
    ['monitoring monitoring-tls route-job-alerts', { monitoring: { ...monitoring, routeJobAlerts: true } }],
    ['accept-plain-text', { tls: { acceptPlainText: true } }],
    [
      'cert-manager service-account-tokens monitoring monitoring-tls',
      { tls: { source: 'cert-manager' }, serviceAccountTokens: { enabled: true }, monitoring },
    ],
    ['backup', { backup: { to: 's3://BUCKET/PREFIX', schedule: '0 3 * * *', envSecretName: 'gearmesh-s3' } }],
  ])('equals the base with the components "%s"', (components, values) => {
    const wanted = comparable(kustomize(components.split(' ').filter(Boolean)));
    expect(Object.keys(wanted)).toContain('StatefulSet/gearmesh');
    expect(comparable(objectsOf(helm(values)))).toEqual(wanted);
  });

  it.each([1, 2, 3, 4, 5, 6, 7])(
    'has settings, a certificate, a budget and a policy for %i nodes',
    (replicas) => {
      const tls = { source: 'cert-manager', secretName: 'other-tls' };
      expect(faults(objectsOf(helm({ replicas, tls, monitoring, adminSecretName: 'other-admin' })))).toEqual(
        [],
      );
    },
  );

  it('passes values on as text', () => {
    const text = '--x={{ a }}: "b" #c';
    const { 'StatefulSet/gearmesh': set, ...others } = comparable(
      objectsOf(
        helm({
          extraArgs: [text],
          podAnnotations: { a: text },
          nodeSelector: { disk: 'true' },
          storage: { className: '123', size: '1Ti' },
          resources: { limits: { memory: '8Gi' } },
          networkPolicy: { clients: [{ namespaceSelector: {} }] },
          grafanaDashboard: { enabled: true, annotations: { grafana_folder: text } },
        }),
      ),
    );
    const container = { args: expect.arrayContaining([text]), resources: { limits: { memory: '8Gi' } } };
    expect(set).toMatchObject({
      spec: {
        template: {
          metadata: { annotations: { a: text } },
          spec: { nodeSelector: { disk: 'true' }, containers: [container] },
        },
        volumeClaimTemplates: [
          { spec: { storageClassName: '123', resources: { requests: { storage: '1Ti' } } } },
        ],
      },
    });
    expect(others).toMatchObject({
      'NetworkPolicy/gearmesh': { spec: { ingress: [{}, { from: [{}, { namespaceSelector: {} }] }, {}] } },
      'ConfigMap/gearmesh-dashboard': {
        metadata: { labels: { grafana_dashboard: '1' }, annotations: { grafana_folder: text } },
        data: { 'gearmesh.json': textOf('deploy/grafana/dashboards/gearmesh.json') },
      },
    });
  });

  it('adapts its objects to the platform', () => {
    const term = { topologyKey: 'rack' };
    const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: [] };
    const region = { name: 'AWS_REGION', value: 'eu-west-1' };
    const options = { name: 'NODE_OPTIONS', value: '--trace-warnings' };
    const mount = { name: 'own', mountPath: '/own' };
    const issuerRef = { kind: 'ClusterIssuer', name: 'jobs' };
    const rendered = helm({
      openShift: true,
      podSecurityContext: { supplementalGroups: [1_000_700_000] },
      securityContext: { readOnlyRootFilesystem: false },
      commonLabels: { team: 'shop' },
      commonAnnotations: { owner: 'shop' },
      podLabels: { tier: 'jobs' },
      serviceAccount: { annotations: { role: 'backups' } },
      affinity: { nodeAffinity, podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } },
      terminationGracePeriodSeconds: 2_000_000,
      extraEnv: [options],
      extraVolumes: [{ name: 'own', emptyDir: {} }],
      extraVolumeMounts: [mount],
      tls: { source: 'cert-manager', issuerRef },
      gearman: { enabled: true, clients: [{ namespaceSelector: {} }] },
      backup: { to: 's3://new', follow: true, verifySchedule: '@weekly', extraEnv: [region] },
      restore: { from: 's3://old' },
      monitoring,
    });
    const objects = objectsOf(rendered);
    for (const { metadata } of objects)
      expect(metadata).toMatchObject({ labels: { team: 'shop' }, annotations: { owner: 'shop' } });
    expect(rendered.stdout).not.toMatch(/10001|gearmesh-ca|envFrom|NODE_OPTIONS.*NODE_OPTIONS/s);
    const having = (...items: unknown[]) => expect.arrayContaining(items);
    const container = (variable: object) => ({
      env: having(variable),
      volumeMounts: having(mount),
      securityContext: { readOnlyRootFilesystem: false, allowPrivilegeEscalation: false },
    });
    const pods = (spec: object) => {
      const securityContext = { runAsNonRoot: true, supplementalGroups: [1_000_700_000] };
      const shared = { serviceAccountName: 'gearmesh', securityContext, affinity: { nodeAffinity } };
      return {
        spec: {
          template: { metadata: { labels: { team: 'shop', tier: 'jobs' } }, spec: { ...shared, ...spec } },
        },
      };
    };
    const terms = [term, { topologyKey: 'kubernetes.io/hostname' }];
    const gearman = { from: [{}, { namespaceSelector: {} }], ports: [{ port: 'gearman' }] };
    expect(comparable(objects)).toMatchObject({
      'StatefulSet/gearmesh': pods({
        terminationGracePeriodSeconds: 2_000_000,
        affinity: {
          nodeAffinity,
          podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms },
        },
        initContainers: [container(region)],
        containers: [container(options)],
      }),
      'CronJob/gearmesh-backup-verify': {
        spec: {
          jobTemplate: pods({
            containers: [{ ...container(region), args: ['backup', 'verify', 's3://new'] }],
          }),
        },
      },
      'PrometheusRule/gearmesh-backup': {
        spec: { groups: [{ rules: [{ labels: { job: `gearmesh/${NAMESPACE}`, kind: 'log' } }] }] },
      },
      'ServiceAccount/gearmesh': { metadata: { annotations: { role: 'backups' } } },
      'Certificate/gearmesh': { spec: { issuerRef } },
      'Service/gearmesh': { spec: { ports: [{}, { port: 7732 }, { port: 4730 }] } },
      'NetworkPolicy/gearmesh': { spec: { ingress: [{}, {}, {}, gearman] } },
    });
  });

  it('is the same as a dependency of another chart, and with the defaults of the last release', () => {
    const parent = join(folder, 'parent');
    const chart = join(parent, 'charts/gearmesh');
    cpSync(join(ROOT, 'k8s/chart'), chart, { recursive: true });
    cpSync(join(RELEASES, LAST_RELEASE, 'chart/values.yaml'), join(chart, 'values.yaml'));
    const dependencies = [
      { name: 'gearmesh', version: '>0.0.0-0', alias: 'jobs', condition: 'jobs.enabled' },
    ];
    writeFileSync(
      join(parent, 'Chart.yaml'),
      JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }),
    );
    const values = {
      image: { repository: 'gearmesh' },
      replicas: 1,
      tls: { source: 'cert-manager' },
      backup: { to: 's3://new', follow: true, keep: '1d' },
      restore: { from: 's3://old' },
      monitoring,
    };
    const nested = helm({ global: { region: 'eu' }, jobs: { ...values, enabled: true } }, parent);
    expect(objectsOf(nested)).toEqual(objectsOf(helm(values)));
  });

  it('has the alerts and the dashboard of deploy/ in a copy of its folder', () => {
    const chart = join(folder, 'copy');
    cpSync(join(ROOT, 'k8s/chart'), chart, { recursive: true, verbatimSymlinks: true });
    expect(
      comparable(objectsOf(helm({ monitoring, grafanaDashboard: { enabled: true } }, chart))),
    ).toMatchObject({
      'PrometheusRule/gearmesh': { spec: parse(textOf('deploy/prometheus-rules.yml')) },
      'ConfigMap/gearmesh-dashboard': {
        data: { 'gearmesh.json': textOf('deploy/grafana/dashboards/gearmesh.json') },
      },
    });
  });

  it('names its namespace in each object, unless that is the default of `helm template`', () => {
    const values = {
      replicas: 1,
      tls: { source: 'cert-manager' },
      backup: { to: 's3://b', schedule: '@daily', follow: true },
      grafanaDashboard: { enabled: true },
      monitoring,
    };
    const found = (namespace: string) =>
      new Set(objectsOf(helm(values, undefined, undefined, namespace)).map((one) => one.metadata!.namespace));
    expect([found('123'), found('default')]).toEqual([new Set(['123']), new Set([undefined])]);
  });

  describe.runIf(whyNoPromtool() === null)('gives alerts the label by which the operator routes them', () => {
    /** Returns the differences between the labels of the firing alerts and `expected`. */
    function faultsOf(values: object, input_series: object[], expected: string[]): Promise<string> {
      const { spec } = objectsOf(helm(values)).find((one) => `${one.kind}` === 'PrometheusRule')!;
      const unrouted = spec!.groups![0]!.rules!.filter(
        ({ alert, labels }) => alert && !labels!.namespace && !labels!.exported_namespace,
      );
      expect(unrouted).toEqual([]);
      const file = join(folder, 'rules.json');
      writeFileSync(file, JSON.stringify(spec));
      const query = {
        expr: 'group by (alertname, namespace, exported_namespace) (ALERTS{alertstate="firing"})',
        eval_time: `${25 * SCRAPE_SECONDS}s`,
        exp_samples: expected.map((labels) => ({ labels: `{${labels}}`, value: 1 })),
      };
      return testRules({ interval: `${SCRAPE_SECONDS}s`, input_series, promql_expr_test: [query] }, file);
    }

    it.each([
      [false, 'default'],
      [true, 'other'],
    ])('for another cluster, with routeJobAlerts %s', async (routeJobAlerts, namespace) => {
      const values = {
        'gearmesh_disk_low{}': () => 1,
        'gearmesh_queue_unacknowledged_jobs{namespace="default",function="resize"}': () => 1,
      };
      const series = scraped({ job: 'gearmesh/other', nodes: { n1: life(['ready', 30]) }, values });
      const expected = [
        'alertname="GearmeshDiskLow",namespace="other"',
        `alertname="GearmeshJobsFailed",namespace="${namespace}",exported_namespace="default"`,
      ];
      expect(await faultsOf({ monitoring: { ...monitoring, routeJobAlerts } }, series, expected)).toBe('');
    });

    it('without any target', async () => {
      const expected = `alertname="GearmeshMetricsMissing",namespace="${NAMESPACE}"`;
      expect(await faultsOf({ monitoring }, [], [expected])).toBe('');
    });
  });

  it.each([
    [true, 'mirror.example/hub/', 'ghcr.io/acme/gearmesh', 'mirror.example/hub/acme/gearmesh'],
    [true, 'mirror.example', 'registry:5000/gearmesh', 'mirror.example/gearmesh'],
    [true, 'mirror.example', 'acme/gearmesh', 'mirror.example/acme/gearmesh'],
    [true, 'mirror.example/hub', 'mirror.example/hub/gearmesh', 'mirror.example/hub/gearmesh'],
    [true, 'mirror.example/hub', 'mirror.example/hubs/gearmesh', 'mirror.example/hub/hubs/gearmesh'],
    [false, 'https://images.example', 'acme/gearmesh', 'acme/gearmesh'],
    [true, '', 'ghcr.io/acme/gearmesh', 'ghcr.io/acme/gearmesh'],
    [undefined, 'mirror.example', 'acme/gearmesh', 'acme/gearmesh'],
  ])(
    'with useGlobalRegistry %s and the registry "%s", pulls %s from %s',
    (useGlobalRegistry, imageRegistry, repository, wanted) => {
      const { stdout, stderr } = helm({
        global: { imageRegistry },
        image: { repository, tag: 'v1', useGlobalRegistry },
        replicas: 1,
        backup: { to: 's3://new', follow: true },
        restore: { from: 's3://old' },
      });
      expect(stdout.match(/(?<= image: ).*/g), stderr).toEqual(Array(4).fill(`"${wanted}:v1"`));
    },
  );

  it.each([
    [true, ['a', 'b', 'own']],
    [false, ['own', 'b']],
  ])('with useGlobalRegistry %s, gives all pods the pull secrets %j', (useGlobalRegistry, names) => {
    const rendered = helm({
      global: { imagePullSecrets: ['a', { name: 'b' }] },
      image: { repository: 'gearmesh', pullSecrets: ['own', 'b'], useGlobalRegistry },
      replicas: 1,
      backup: { to: 's3://new', follow: true },
    });
    const found = objectsOf(rendered).flatMap(({ spec }) => spec?.template?.spec ?? []);
    expect(found).toMatchObject(Array(3).fill({ imagePullSecrets: names.map((name) => ({ name })) }));
  });

  it('renders the load balancer of the manual', () => {
    const values = parse(
      /^ {4}service:\n( {4}.*\n)+/m.exec(textOf('docs/operating/kubernetes-clients.md'))![0],
    );
    const { annotations, ...spec } = values.service;
    expect(Object.keys(spec)).toHaveLength(4);
    const objects = comparable(objectsOf(helm(values)));
    expect(objects['Service/gearmesh']).toMatchObject({ metadata: { annotations }, spec });
    for (const key of Object.keys(spec))
      expect(objects['Service/gearmesh-peers']).not.toHaveProperty(['spec', key]);
  });

  it('opens an external Service to the sources of its clients, and warns if it needs no credentials', () => {
    const source = { ipBlock: { cidr: '192.0.2.0/24' } };
    const values = { service: { type: 'LoadBalancer' }, networkPolicy: { clients: [source] } };
    const objects = comparable(objectsOf(helm(values)));
    expect(objects).toMatchObject({
      'Service/gearmesh': { spec: { type: 'LoadBalancer' } },
      'NetworkPolicy/gearmesh': { spec: { ingress: [{}, { from: [{}, source] }, { from: [{}, source] }] } },
    });
    expect(objects['Service/gearmesh-peers']).not.toHaveProperty('spec.type');
    const warns = (tls: object): boolean =>
      /WARNING.*LoadBalancer/.test(
        helm({ ...values, tls }, undefined, ['install', '--dry-run=client']).stdout,
      );
    expect([{}, { source: 'none' }, { acceptPlainText: true }].map(warns)).toEqual([false, true, true]);
  });

  it('changes single times of the probes, and leaves out the HTTP port', () => {
    const probes = {
      startupProbe: { failureThreshold: 900 },
      readinessProbe: { periodSeconds: 5 },
      livenessProbe: { initialDelaySeconds: 30 },
    };
    const readinessProbe = { httpGet: { path: '/readyz' }, periodSeconds: 5, failureThreshold: 2 };
    expect(comparable(objectsOf(helm({ ...probes, service: { http: false } })))).toMatchObject({
      'StatefulSet/gearmesh': {
        spec: { template: { spec: { containers: [{ ...probes, readinessProbe }] } } },
      },
      'Service/gearmesh': { spec: { ports: [{ port: 7730 }] } },
    });
  });

  it('accepts own peers, and variables that refer to others', () => {
    const values = {
      extraArgs: ['--peers=gearmesh-0=gearmesh-0.jobs.example:7731'],
      extraEnv: [
        { name: 'TRACE', value: '--trace-warnings' },
        { name: 'NODE_OPTIONS', value: '$(TRACE)' },
      ],
    };
    const { stdout, stderr } = helm(values, 'k8s/chart', ['install', '--dry-run=client']);
    expect(stdout, stderr).toMatch(/jobs\.example.*"TRACE".*"NODE_OPTIONS"/s);
  });

  it.each([
    { peer: 'forming', listCode: 3, code: 0, says: 'backup restore' },
    { peer: 'catching-up', listCode: 3, code: 0, says: 'gearmesh-1 has the data of a cluster' },
    { peer: 'forming', listCode: 0, code: 7, says: 'backup.to is not an empty store' },
  ])('begins a restore without a ready node with "$says"', ({ peer, listCode, code, says }) => {
    const values = { backup: { to: 's3://new', follow: true }, restore: { from: 's3://old' } };
    const set = objectsOf(helm(values)).find(({ kind }) => kind === 'StatefulSet')!;
    const volume = mkdtempSync(join(folder, 'volume-'));
    const script = set.spec!.template!.spec!.initContainers![0]!.command![2]!;
    const node = `node() { case "$*" in
      *whoami*) return 5 ;; *readyz) echo 'phase: ${peer}' ;; *'backup list'*) return ${listCode} ;; *) echo "$*" ;;
    esac; }`;
    const text = `${node}\n${String(script).replaceAll('/data/', `${volume}/`).replace('exec ', '')}`;
    const done = spawnSync('sh', ['-c', text], {
      encoding: 'utf8',
      env: { ...process.env, HOSTNAME: 'gearmesh-0' },
    });
    expect([done.status, done.stdout + done.stderr]).toEqual([code, expect.stringContaining(says)]);
    expect(done.stdout.includes('backup restore')).toBe(says === 'backup restore');
  });

  const image = { repository: 'gearmesh', useGlobalRegistry: true };
  it.each<[string, object]>([
    ['global.imageRegistry', { image, global: { imageRegistry: 'https://images.example' } }],
    ['global.imagePullSecrets: expected', { image, global: { imagePullSecrets: [{ secret: 'a' }] } }],
    ['global.imagePullSecrets: expected', { image, global: { imagePullSecrets: 'a' } }],
    ['service.type.*loadBalancerClass', { service: { loadBalancerClass: 'a' } }],
    ['service.type.*loadBalancerSourceRanges', { service: { loadBalancerSourceRanges: ['fd00::/8'] } }],
    ['service.type.*externalTrafficPolicy', { service: { externalTrafficPolicy: 'Local' } }],
    [
      'loadBalancerSourceRanges.0',
      { service: { type: 'LoadBalancer', loadBalancerSourceRanges: ['10.0.0.1'] } },
    ],
    ['readinessProbe', { readinessProbe: { period: 5 } }],
    ['service.type', { service: { type: 'ExternalName' } }],
    ['networkPolicy.clients', { service: { type: 'NodePort' } }],
    ['image.repository', { image: {} }],
    ['replicas', { replicas: 0 }],
    ['replicas', { replicas: 8 }],
    ['replica', { replica: 5 }],
    ['storage.size', { storage: { size: '20 GB' } }],
    ['tls.source', { tls: { source: 'off' } }],
    ['memory', { resources: { limits: { memory: null } } }],
    ['backup.to', { backup: { follow: true } }],
    ['backup.to', { backup: { to: 'backups', follow: true } }],
    ['backup.to.*restore.from', { backup: { to: 's3://b/p', follow: true }, restore: { from: 's3://b/p/' } }],
    ['backup.schedule', { backup: { to: 's3://b' } }],
    ['backup.claimName', { restore: { from: '/backups' } }],
    ['restore.from', { restore: { toTime: '2030-06-01T14:01:00Z' } }],
    ['serviceAccountTokens', { tls: { source: 'none' }, serviceAccountTokens: { enabled: true } }],
    ['backup.to', { backup: { verifySchedule: '@weekly' } }],
    ['tls.issuerRef', { tls: { issuerRef: { name: 'jobs' } } }],
    ['gearman.enabled', { gearman: { plainText: true } }],
    ['gearman.principal', { gearman: { enabled: true, plainText: true, principal: '' } }],
    ['terminationGracePeriodSeconds', { terminationGracePeriodSeconds: 60, preStopSeconds: 30 }],
    ['podLabels', { podLabels: { 'app.kubernetes.io/name': 'shop' } }],
    ['runAsNonRoot', { securityContext: { runAsUser: 0 } }],
    ['resources.limits.memory', { resources: { limits: { memory: '0.5Gi' } } }],
    ['resources.limits.memory', { resources: { limits: { memory: 300e6 }, requests: null } }],
    ['extraArgs', { extraArgs: ['--data-dir=/database'] }],
    ['extraArgs', { extraArgs: ['--listen-grpc=0.0.0.0:1'] }],
    ['extraVolumes', { extraVolumes: [{ name: 'data' }] }],
    ['extraVolumeMounts', { extraVolumeMounts: [{ name: 'own', mountPath: '/own' }] }],
  ])('names %s when it rejects %j', (field, values) => {
    const { status, stderr } = helm(values);
    expect(status).toBe(1);
    expect(stderr).toMatch(new RegExp(field));
  });
});
