import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';

/** Folder in which Kubernetes provides the files `token`, `ca.crt` and `namespace` of a pod's service account. */
const ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Time limit of a request, including the body of the response. */
const TIMEOUT_MS = 5_000;

/** The StatefulSet or the service account of the pod was deleted. */
export class DeletedError extends Error {}

interface Scale {
  /** Wanted number of pods. */
  readonly replicas: number;
  /** Number of pods that exist, including those that are pending or terminating. */
  readonly pods: number;
}

interface Surroundings {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly log: Log;
  /** Default: the folder that Kubernetes uses. */
  readonly accountFolder?: string;
}

/** The StatefulSet that runs this node. */
export class StatefulSet {
  /** Name of the StatefulSet. Its pods have the names PREFIX-0, PREFIX-1 and so on. */
  readonly prefix: string;
  readonly #surroundings: Surroundings;
  /** Message of the latest read if it failed, otherwise ''. */
  #failure = '';

  constructor(name: string, surroundings: Surroundings) {
    this.prefix = name;
    this.#surroundings = surroundings;
  }

  async replicas(): Promise<number> {
    return (await this.scale()).replicas;
  }

  /** Rejects if the scale cannot be read, and logs that unless the previous read failed alike. */
  async scale(): Promise<Scale> {
    try {
      const scale = await this.#read();
      this.#failure = '';
      return scale;
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#failure) {
        this.#surroundings.log.warn('kubernetes.read_failed', { statefulSet: this.prefix }, message);
      }
      this.#failure = message;
      throw error;
    }
  }

  async #read(): Promise<Scale> {
    const { environment, clock, accountFolder = ACCOUNT_FOLDER } = this.#surroundings;
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = environment;
    if (!host || !port) {
      throw new Error(
        'KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: scale-with works only in a pod',
      );
    }
    // Kubernetes replaces the token, so the files are read for each request.
    const file = async (name: string): Promise<string> =>
      (await readFile(join(accountFolder, name), 'utf8')).trim();
    const [token, ca, namespace] = [await file('token'), await file('ca.crt'), await file('namespace')];
    const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${this.prefix}/scale`;
    const request = get({
      host,
      port,
      path,
      ca,
      agent: false,
      headers: { authorization: `Bearer ${token}` },
    });
    const timer = clock.setTimer(TIMEOUT_MS, () =>
      request.destroy(new Error(`the API server did not answer within ${TIMEOUT_MS} ms`)),
    );
    try {
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      // An error after this point also ends the response.
      request.on('error', () => {});
      const body = await text(response);
      if (response.statusCode === 200) return scaleIn(body);
      throw failureOf(response.statusCode!, hasExpired(token, clock));
    } finally {
      timer.cancel();
    }
  }
}

function scaleIn(body: string): Scale {
  type Part = { replicas?: unknown };
  const scale = JSON.parse(body) as { kind?: unknown; spec?: Part; status?: Part } | null;
  // Kubernetes omits the field if it is 0.
  const replicas = scale?.spec?.replicas ?? 0;
  if (scale?.kind === 'Scale' && Number.isSafeInteger(replicas) && Number(replicas) >= 0)
    return { replicas: Number(replicas), pods: Number(scale.status?.replicas ?? replicas) };
  throw new Error('the answer of the API server is not a Scale with a number of replicas');
}

function failureOf(status: number, isTokenExpired: boolean): Error {
  if (status === 404) return new DeletedError('it does not exist in the namespace of this pod');
  if (status === 401 && isTokenExpired) return new Error('the token of the service account has expired');
  if (status === 401) return new DeletedError('the service account of this pod no longer exists');
  if (status === 403) return new Error('the service account needs a Role with "get" on statefulsets/scale');
  return new Error(`the API server answered with status ${status}`);
}

/** A token whose expiry cannot be read counts as valid. */
function hasExpired(token: string, clock: Clock): boolean {
  const claims = Buffer.from(token.split('.')[1] ?? '', 'base64url').toString();
  return Number(/"exp":(\d+)/.exec(claims)?.[1]) * 1_000 <= clock.wallMs();
}
