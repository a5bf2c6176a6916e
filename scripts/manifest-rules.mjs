// Rules for the objects of k8s/ after rendering. They need no Kubernetes cluster.
import { isDeepStrictEqual } from 'node:util';
import { securityFaults } from './manifest-security.mjs';

const NAME = 'gearmesh';
/** Namespace for objects that have none. */
const NAMESPACE = 'some-namespace';
/** Time that a stop needs in addition to the drain, for handing over leadership and closing connections. */
const STOP_MARGIN_SECONDS = 10;
/** Fields of a StatefulSet that can be changed in all supported versions of Kubernetes. */
const MUTABLE = ['replicas', 'template', 'updateStrategy', 'minReadySeconds'];
/** Further nodes join the cluster. */
const FOUNDERS_MAX = 3;
const isSubset = (part, whole) => Object.entries(part ?? {}).every(([key, value]) => whole?.[key] === value);
const same = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/** Returns the values of the flags in `args`, keyed like `options`. Reports invalid arguments through `fault`. */
function flagsOf(args, environment, options, flagOf, fault) {
  const words = args.map((word) =>
    word.replaceAll(/\$\((\w+)\)/g, (whole, name) => {
      if (environment[name] === undefined) fault(`args refer to ${whole}, which env does not set`);
      return environment[name] ?? whole;
    }),
  );
  if (words[0] !== 'server') fault(`args must begin with server, not with ${words[0]}`);
  const keys = new Map(Object.keys(options).map((key) => [flagOf(key), key]));
  const flags = {};
  for (const word of words.slice(1)) {
    const [, flag, , value] = /^(--[\w-]+)(=(.*))?$/.exec(word) ?? [];
    const key = keys.get(flag);
    if (key === undefined) fault(`args: ${word} is not a flag of "gearmesh server"`);
    else flags[key] = value ?? true;
  }
  return flags;
}

function environmentOf(container, imageEnvironment, namespace, ip) {
  const fields = { 'metadata.namespace': namespace, 'status.podIP': ip };
  const own = (container.env ?? []).map((one) => [
    one.name,
    one.value ?? fields[one.valueFrom?.fieldRef?.fieldPath],
  ]);
  return { ...imageEnvironment, ...Object.fromEntries(own) };
}

/** Addresses of pods, each with the host on which its node must listen. */
const FAMILIES = [
  ['10.0.0.1', '0.0.0.0'],
  ['fd00::1', '::'],
];

class Rules {
  faults = [];

  constructor(objects, facts) {
    this.objects = objects;
    this.facts = facts;
  }

  fault = (message) => this.faults.push(message);

  kind(kind) {
    return this.objects.filter((one) => one.kind === kind);
  }

  only(kind, name = NAME) {
    const found = this.kind(kind).filter((one) => one.metadata.name === name);
    if (found.length !== 1) this.fault(`expected one object ${kind}/${name}, found ${found.length}`);
    return found[0];
  }

  check() {
    const seen = new Set();
    for (const { kind, metadata } of this.objects) {
      if (seen.has(`${kind}/${metadata.name}`)) this.fault(`${kind}/${metadata.name} is a duplicate`);
      seen.add(`${kind}/${metadata.name}`);
    }
    const set = this.only('StatefulSet');
    if (set === undefined) return this.faults;
    const pod = set.spec.template;
    const container = pod.spec.containers[0];
    const ports = new Map(container.ports.map((port) => [port.name, port.containerPort]));
    this.statefulSet(set, pod, container, ports);
    this.services(set, pod, ports);
    this.selectors(set, pod);
    this.network(pod, ports);
    this.monitors(pod, ports);
    this.alerts();
    this.security(pod, container);
    this.probes(container, ports);
    for (const family of FAMILIES) this.settings(set, pod, container, ports, family);
    return [...new Set(this.faults)];
  }

  statefulSet(set, pod, container, ports) {
    const { spec } = set;
    if (!isSubset(spec.selector.matchLabels, pod.metadata.labels)) {
      this.fault('StatefulSet: its selector does not match the labels of its pods');
    }
    if (spec.podManagementPolicy !== 'Parallel') {
      this.fault('StatefulSet: pods must start in parallel, because they wait for one another');
    }
    if (spec.updateStrategy?.rollingUpdate?.partition > 0) {
      this.fault('StatefulSet: with a partition, a rollout reports success although pods were not updated');
    }
    if (ports.size !== container.ports.length) this.fault('container: two ports have the same name');
    const volumes = [
      ...(spec.volumeClaimTemplates ?? []).map((v) => v.metadata),
      ...(pod.spec.volumes ?? []),
    ].map((volume) => volume.name);
    const mounts = container.volumeMounts ?? [];
    for (const mount of mounts.filter((one) => !volumes.includes(one.name))) {
      this.fault(`container: volume ${mount.name} is mounted but not declared`);
    }
    for (const name of volumes.filter((one) => !mounts.some((mount) => mount.name === one))) {
      this.fault(`container: volume ${name} is declared but not mounted`);
    }
    const account = this.only('ServiceAccount', pod.spec.serviceAccountName);
    if (account?.automountServiceAccountToken !== false || pod.spec.automountServiceAccountToken !== false) {
      this.fault('ServiceAccount: its token must not be mounted into pods');
    }
    if (
      container.resources?.requests?.memory === undefined ||
      container.resources?.limits?.memory === undefined
    ) {
      this.fault('container: memory must be requested and limited');
    }
  }

  services(set, pod, ports) {
    const headless = this.only('Service', set.spec.serviceName);
    if (headless !== undefined) {
      if (headless.spec.clusterIP !== 'None') this.fault(`Service/${set.spec.serviceName} must be headless`);
      if (headless.spec.publishNotReadyAddresses !== true) {
        this.fault(`Service/${set.spec.serviceName} must publish the addresses of nodes that are not ready`);
      }
    }
    const client = this.only('Service');
    if (client?.spec.publishNotReadyAddresses) this.fault('Service/gearmesh must publish only ready nodes');
    for (const service of this.kind('Service')) {
      const name = `Service/${service.metadata.name}`;
      if (!isSubset(service.spec.selector, pod.metadata.labels) || same(service.spec.selector ?? {}, {})) {
        this.fault(`${name}: its selector does not match the pods`);
      }
      for (const { name: port, port: number, targetPort } of service.spec.ports) {
        if (port !== targetPort || ports.get(targetPort) !== number) {
          this.fault(`${name}: port ${port} (${number}) is not the container's port ${targetPort}`);
        }
      }
    }
  }

  selectors(set, pod) {
    const budget = this.only('PodDisruptionBudget');
    if (budget !== undefined) {
      if (!same(budget.spec.selector, set.spec.selector)) {
        this.fault('PodDisruptionBudget: its selector differs from that of the StatefulSet');
      }
      // A budget of 0 would block the drain of a machine for ever.
      const spare = Math.max(1, Math.floor((set.spec.replicas - 1) / 2));
      const { maxUnavailable } = budget.spec;
      if (!(maxUnavailable >= 1 && maxUnavailable <= spare)) {
        this.fault(`PodDisruptionBudget: maxUnavailable is ${maxUnavailable}, expected 1 to ${spare}`);
      }
    }
    const rules = pod.spec.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
    const spreads = [...rules, ...(pod.spec.topologySpreadConstraints ?? [])];
    if (!rules.some((rule) => rule.topologyKey === 'kubernetes.io/hostname')) {
      this.fault('StatefulSet: two nodes could share a machine');
    }
    for (const { labelSelector, topologyKey } of spreads) {
      if (!same(labelSelector, set.spec.selector)) {
        this.fault(`StatefulSet: the rule for spreading over ${topologyKey} does not select its own pods`);
      }
    }
  }

  network(pod, ports) {
    const policy = this.only('NetworkPolicy');
    if (policy === undefined) return;
    if (!isSubset(policy.spec.podSelector.matchLabels, pod.metadata.labels)) {
      this.fault('NetworkPolicy: its selector does not match the pods');
    }
    if (!policy.spec.policyTypes?.includes('Ingress'))
      this.fault('NetworkPolicy: policyTypes must include Ingress');
    const open = new Set();
    for (const rule of policy.spec.ingress) {
      if ((rule.ports ?? []).length === 0) this.fault('NetworkPolicy: a rule without ports opens all ports');
      for (const { port } of rule.ports ?? []) {
        open.add(port);
        if (!ports.has(port)) this.fault(`NetworkPolicy: the container has no port ${port}`);
        if (port !== 'peer') continue;
        const own = (rule.from ?? []).every(
          (from) =>
            same(Object.keys(from), ['podSelector']) && same(from.podSelector, policy.spec.podSelector),
        );
        if (!own || (rule.from ?? []).length === 0) {
          this.fault('NetworkPolicy: only nodes may reach the peer port');
        }
      }
    }
    for (const name of ports.keys())
      if (!open.has(name)) this.fault(`NetworkPolicy: port ${name} is unreachable`);
  }

  monitors(pod, ports) {
    for (const monitor of this.kind('PodMonitor')) {
      if (!isSubset(monitor.spec.selector.matchLabels, pod.metadata.labels)) {
        this.fault('PodMonitor: its selector does not match the pods');
      }
      for (const { port, path, honorLabels } of monitor.spec.podMetricsEndpoints) {
        if (!ports.has(port)) this.fault(`PodMonitor: the container has no port ${port}`);
        if (!this.facts.paths.has(path)) this.fault(`PodMonitor: the node does not serve ${path}`);
        if (honorLabels !== true) this.fault('PodMonitor: the label "namespace" of jobs would be lost');
      }
    }
  }

  alerts() {
    for (const { spec } of this.kind('PrometheusRule')) {
      const groups = JSON.parse(JSON.stringify(spec.groups), (key, value) =>
        key.endsWith('namespace') ? undefined : value,
      );
      // Renderers may change the order of the keys.
      if (!isDeepStrictEqual(groups, this.facts.rules.groups)) {
        this.fault('PrometheusRule: its rules differ from deploy/prometheus-rules.yml');
      }
    }
  }

  security(pod, container) {
    const { securityContext: ofPod = {} } = pod.spec;
    const { securityContext: own = {} } = container;
    const [uid, gid] = this.facts.image.user.split(':').map(Number);
    const wanted = [
      [ofPod.runAsNonRoot === true, 'runAsNonRoot'],
      [ofPod.runAsUser === uid && ofPod.runAsGroup === gid, `the image's user ${uid}:${gid}`],
      [ofPod.fsGroup === gid, `fsGroup ${gid}, without which the volume is not writable`],
      [ofPod.seccompProfile?.type === 'RuntimeDefault', 'the seccomp profile RuntimeDefault'],
      [own.allowPrivilegeEscalation === false, 'allowPrivilegeEscalation: false'],
      [own.readOnlyRootFilesystem === true, 'readOnlyRootFilesystem'],
      [own.privileged !== true, 'no privileges'],
      [same(own.capabilities, { drop: ['ALL'] }), 'all capabilities dropped'],
    ];
    for (const [holds, what] of wanted) if (!holds) this.fault(`securityContext: expected ${what}`);
  }

  probes(container, ports) {
    const wanted = { startupProbe: '/startupz', readinessProbe: '/readyz', livenessProbe: '/livez' };
    for (const [probe, path] of Object.entries(wanted)) {
      const get = container[probe]?.httpGet;
      if (get?.path !== path || get.port !== 'http')
        this.fault(`${probe}: it must request ${path} at port http`);
      if (!this.facts.paths.has(get?.path)) this.fault(`${probe}: the node does not serve ${get?.path}`);
      if (!ports.has(get?.port)) this.fault(`${probe}: the container has no port ${get?.port}`);
    }
  }

  /** Loads the settings of each pod and checks them. A pod with the address `ip` must listen on `wildcard`. */
  settings(set, pod, container, ports, [ip, wildcard]) {
    const { config, image } = this.facts;
    const { namespace = NAMESPACE } = set.metadata;
    const environment = environmentOf(container, image.env, namespace, ip);
    const flags = flagsOf(container.args ?? [], environment, config.OPTIONS, config.flagOf, this.fault);
    const suffix = `.${set.spec.serviceName}.${namespace}.svc`;
    const names = Array.from({ length: set.spec.replicas }, (_, i) => `${set.metadata.name}-${i}`);
    for (const name of names) {
      let loaded;
      try {
        loaded = config.loadServerConfig({ flags, environment }, name);
      } catch (error) {
        for (const problem of error.problems ?? [error.stack]) this.fault(`settings of ${name}: ${problem}`);
        continue;
      }
      const wrong = (message) => this.fault(`settings of ${name}: ${message}`);
      const { id, peers, advertise, values, warnings } = loaded;
      for (const warning of warnings) wrong(warning);
      this.faults.push(
        ...securityFaults({ objects: this.objects, namespace, pod, environment, values, advertise }),
      );
      if (id !== name) wrong(`the id is ${id}`);
      if (values['scale-with'] !== set.metadata.name) {
        wrong('unless scale-with names the StatefulSet, an update can take the majority down');
      }
      const expected = names
        .slice(0, FOUNDERS_MAX)
        .map((host) => ({ name: host, host: host + suffix, port: ports.get('peer') }));
      if (!same(peers, expected))
        wrong(`the peers are ${peers.map((p) => `${p.host}:${p.port}`).join(', ')}`);
      for (const [which, address] of Object.entries(advertise)) {
        if (address.host !== name + suffix)
          wrong(`other pods cannot reach the advertised ${which} address ${address.host}`);
        if (address.port !== ports.get(which)) wrong(`the advertised port for ${which} is ${address.port}`);
        const listen = values[`listen-${which}`];
        if (listen.host !== wildcard || listen.port !== ports.get(which)) {
          wrong(`the listen address for ${which} is ${listen.host}:${listen.port}`);
        }
      }
      const mount = container.volumeMounts?.find((one) => values['data-dir'].startsWith(`${one.mountPath}/`));
      if (mount === undefined) wrong(`the data directory ${values['data-dir']} is not on a volume`);
      // The grace period includes the time of the preStop hook, whose command is [sleep, SECONDS].
      const before = Number(container.lifecycle?.preStop?.exec.command[1] ?? 0);
      const stop = before + values['drain-timeout-ms'] / 1_000 + STOP_MARGIN_SECONDS;
      if (!(pod.spec.terminationGracePeriodSeconds >= stop)) {
        wrong(`terminationGracePeriodSeconds must be at least ${stop}, so that an orderly stop can finish`);
      }
    }
  }
}

/**
 * Returns the faults of `objects`, as messages. `facts`: `config` (the exports of src/server/config), `paths` (a set of the HTTP paths
 * that a node serves), `image` (the last stage of the Dockerfile) and `rules` (the rule file of Prometheus).
 */
export function manifestFaults(objects, facts) {
  return [...new Set(new Rules(objects, facts).check())];
}

/** Returns the keys whose values differ between two objects, sorted. */
function differences(a = {}, b = {}) {
  const keys = new Set([...Object.keys(a), ...Object.keys(b)]);
  return [...keys].filter((key) => !isDeepStrictEqual(a[key], b[key])).sort();
}

/**
 * Returns the reasons why `kubectl apply` of `objects` would fail, or leave obsolete objects behind, in a cluster that has the
 * objects `released`. Both lists come from k8s/base: the current one, and that of an earlier release.
 */
export function upgradeFaults(released, objects) {
  return released.flatMap((old) => {
    const name = `${old.kind}/${old.metadata.name}`;
    const now = objects.find((one) => `${one.kind}/${one.metadata.name}` === name);
    if (now === undefined) return [`${name} is part of the release: "kubectl apply" would not delete it`];
    const fixed = (keys) => keys.map((key) => `${name}: spec.${key} cannot change after the release`);
    if (old.kind === 'Service') {
      return fixed(differences(old.spec, now.spec).filter((key) => key === 'clusterIP'));
    }
    if (old.kind !== 'StatefulSet') return [];
    const faults = fixed(differences(old.spec, now.spec).filter((key) => !MUTABLE.includes(key)));
    // Kubernetes adds the field "rollingUpdate" to the stored object, and "kubectl apply" does not remove it. A change to the
    // type OnDelete therefore fails, because that type does not allow the field.
    if (now.spec.updateStrategy?.type !== old.spec.updateStrategy.type) {
      faults.push(`${name}: "kubectl apply" cannot change spec.updateStrategy.type`);
    }
    return faults;
  });
}
