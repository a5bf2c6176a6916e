/**
 * The file system and the environment of a container. Its processes have namespaces of their own for mounts and the host name,
 * a read-only root with the programs of this machine, and the user of the pod.
 */
import { chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { API_PORT, type ControlPlane, until } from './control-plane.js';
import type { Container, Items, Pod, Volume } from './objects.js';

/** `ENTRYPOINT` of deploy/Dockerfile, without the init process: a sandbox has no process 1 of its own. */
const ENTRYPOINT = ['node', '/opt/gearmesh/gearmesh.mjs'];

export interface Machine {
  readonly api: ControlPlane;
  /** Contains the file `hosts`, the volumes, and a folder for each pod. */
  readonly folder: string;
  /** Maps the name of an image to the folder with its program. */
  readonly images: ReadonlyMap<string, string>;
}

const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

export class Sandbox {
  /** Contains the file `log`, and the script `exec`, which runs its arguments in the current container. */
  readonly folder: string;
  readonly #machine: Machine;
  readonly #pod: Pod;
  readonly #address: string;

  constructor(machine: Machine, pod: Pod, address: string) {
    this.#machine = machine;
    this.#pod = pod;
    this.#address = address;
    this.folder = join(machine.folder, 'pods', pod.metadata.name);
    mkdirSync(join(this.folder, 'root'), { recursive: true });
    writeFileSync(join(this.folder, 'log'), '');
  }

  /** Writes the script `exec` for a container. Returns the command of the container. */
  async prepare(container: Container): Promise<string[]> {
    const { metadata, spec } = this.#pod;
    const bind = (from: string, to: string, mode = 'ro'): string =>
      `mkdir -p .${to}; mount --bind -o ${mode} ${quoted(from)} .${to}`;
    const mounts = [
      bind('/usr', '/usr'),
      bind(dirname(process.execPath), '/opt/node'),
      bind(this.#machine.images.get(container.image)!, '/opt/gearmesh'),
    ];
    for (const { name, mountPath, readOnly } of container.volumeMounts ?? []) {
      const source = await this.#volume(spec.volumes!.find((volume) => volume.name === name)!);
      mounts.push(bind(source, mountPath, readOnly ? 'ro' : 'rw'));
    }
    const environment = await this.#environment(container);
    const variables = Object.entries(environment).map(([name, value]) => quoted(`${name}=${value}`));
    const { runAsUser, runAsGroup } = spec.securityContext;
    const root = quoted(join(this.folder, 'root'));
    const inside = [
      `echo ${metadata.name} > /proc/sys/kernel/hostname`,
      `mount -t tmpfs -o mode=755 root ${root}; cd ${root}`,
      // Replaces the link of the Dockerfile, because /usr belongs to this machine.
      `mkdir -p opt/bin; printf '#!/bin/sh\\nexec ${ENTRYPOINT.join(' ')} "$@"' > opt/bin/gearmesh; chmod 755 opt/bin/gearmesh`,
      'mkdir etc dev proc; touch etc/hosts; ln -s usr/bin usr/lib usr/lib64 .',
      `mount --bind ${quoted(join(this.#machine.folder, 'hosts'))} etc/hosts`,
      "echo 'hosts: files' > etc/nsswitch.conf",
      'mount --rbind /dev dev; mount --rbind /proc proc',
      ...mounts,
      'mount -o remount,bind,ro .',
      `exec env -i ${variables.join(' ')} /usr/bin/unshare --root=. ` +
        `setpriv --reuid=${runAsUser} --regid=${runAsGroup} --clear-groups --pdeathsig=KILL "$@"`,
    ].join('\n');
    const script = `#!/bin/sh\nexec unshare --mount --uts sh -ec ${quoted(inside)} sh "$@"\n`;
    writeFileSync(join(this.folder, 'exec'), script, { mode: 0o755 });
    // All pods share the loopback interface, so each listens on its own address instead of on all.
    return [...(container.command ?? ENTRYPOINT), ...(container.args ?? [])].map((word) =>
      expanded(word, environment).replace('=0.0.0.0:', `=${this.#address}:`),
    );
  }

  async #environment(container: Container): Promise<Record<string, string>> {
    const { name: HOSTNAME, namespace } = this.#pod.metadata;
    const host = `${HOSTNAME}.gearmesh-peers.${namespace}.svc`;
    const environment: Record<string, string> = {
      PATH: '/opt/bin:/opt/node:/usr/bin',
      HOSTNAME,
      KUBERNETES_SERVICE_HOST: this.#machine.api.host,
      KUBERNETES_SERVICE_PORT: String(API_PORT),
      // A real pod needs none of these, because it has a network of its own.
      GEARMESH_ENDPOINT: `${host}:7730`,
      GEARMESH_ADVERTISE_GRPC: `${host}:7730`,
      GEARMESH_ADVERTISE_HTTP: `${host}:7732`,
      GEARMESH_LISTEN_GEARMAN: `${this.#address}:4730`,
    };
    for (const { secretRef } of container.envFrom ?? []) {
      Object.assign(environment, await this.#data('secrets', secretRef.name));
    }
    for (const { name, value = '', valueFrom } of container.env ?? []) {
      const fields: Record<string, string> = {
        'metadata.namespace': namespace,
        'metadata.name': HOSTNAME,
        'status.podIP': this.#address,
      };
      environment[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath]! : expanded(value, environment);
    }
    return environment;
  }

  /** Returns the folder with the content of a volume. */
  async #volume({ name, persistentVolumeClaim: claim, secret, projected }: Volume): Promise<string> {
    const { metadata, spec } = this.#pod;
    const claimed = claim && (await this.#get<Pod>('persistentvolumeclaims', claim.claimName));
    const folder = join(this.#machine.folder, 'volumes', claimed?.metadata.uid ?? `${metadata.uid}-${name}`);
    mkdirSync(folder, { recursive: true });
    chownSync(folder, spec.securityContext.runAsUser, spec.securityContext.runAsGroup);
    const write = (items: Items, data: Record<string, string>): void => {
      for (const { key = '', path } of items) {
        writeFileSync(join(folder, path), data[key]!, { mode: 0o440 });
        chownSync(join(folder, path), 0, spec.securityContext.runAsGroup);
      }
    };
    if (secret) write(secret.items, await this.#data('secrets', secret.secretName));
    for (const { serviceAccountToken: token, configMap, downwardAPI } of projected?.sources ?? []) {
      if (token) write([token], { '': await this.#token(token.expirationSeconds) });
      if (configMap) write(configMap.items, await this.#data('configmaps', configMap.name));
      if (downwardAPI) write(downwardAPI.items, { '': metadata.namespace });
    }
    return folder;
  }

  async #token(expirationSeconds: number): Promise<string> {
    const { metadata, spec } = this.#pod;
    const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: metadata.name, uid: metadata.uid };
    const answer = await this.#machine.api.call<{ status: { token: string } }>(
      'POST',
      `/api/v1/namespaces/${metadata.namespace}/serviceaccounts/${spec.serviceAccountName}/token`,
      { spec: { expirationSeconds, boundObjectRef } },
    );
    return answer?.status.token ?? '';
  }

  async #data(kind: 'secrets' | 'configmaps', name: string): Promise<Record<string, string>> {
    const { data } = await this.#get<{ data: Record<string, string> }>(kind, name);
    if (kind === 'configmaps') return data;
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)]));
  }

  /** Waits until the object exists. */
  #get<T>(kind: string, name: string): Promise<T> {
    const path = `/api/v1/namespaces/${this.#pod.metadata.namespace}/${kind}/${name}`;
    return until(() => this.#machine.api.call<T>('GET', path));
  }
}

function expanded(text: string, environment: Readonly<Record<string, string>>): string {
  return text.replace(/\$\((\w+)\)/g, (whole, name: string) => environment[name] ?? whole);
}
