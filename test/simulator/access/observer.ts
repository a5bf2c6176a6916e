import type { JobListOptions } from '../../../src/cluster/node/contract/interface.js';
import type {
  Assignment,
  JobWatcher,
  NodeApi,
  SessionPort,
  Watch,
  WorkerSession,
} from '../../../src/cluster/node/index.js';
import type { RequestOf } from '../../../src/cluster/node/operations/table.js';
import { GearmeshError } from '../../../src/cluster/state/errors.js';
import type { JobView } from '../../../src/cluster/state/types.js';
import type {
  AccessChange,
  Activity,
  Place,
  Rejection,
  Stream,
  Success,
} from '../../checker/access/history.js';
import type { SimNode } from '../cluster.js';
import type { Ledger } from '../workload/ledger.js';
import type { World } from '../world.js';

/** A credential as its holder knows it. */
export interface Key {
  readonly id: string;
  readonly secret: string;
  /** Name of the API token; '' for the administrator token. */
  readonly token: string;
  /** Revision by which the token had all its grants. */
  readonly revision: number;
  /** True if the holder makes calls beyond its grants, for which PERMISSION_DENIED is correct. */
  readonly exceedsGrants?: boolean;
}

/** The lists of an `AccessHistory` that grow during a run. */
export interface Observations {
  readonly changes: AccessChange[];
  readonly successes: Success[];
  readonly rejections: Rejection[];
  readonly streams: Stream[];
}

export interface ObserverParts {
  readonly world: World;
  readonly ledger: Ledger;
  readonly observed: Observations;
}

type OpenStream = { -readonly [Field in keyof Stream]: Stream[Field] };

/** Records what one key achieves at the current process of a node. */
export class Observer {
  readonly #parts: ObserverParts;
  readonly #key: Key;
  readonly #target: SimNode;
  readonly #place: Place;

  constructor(parts: ObserverParts, key: Key, target: SimNode) {
    this.#parts = parts;
    this.#key = key;
    this.#target = target;
    this.#place = { key: key.id, node: target.name, process: target.processNumber };
  }

  /** Records the error if it is a rejection by access control. */
  noteError(error: unknown): void {
    if (!(error instanceof GearmeshError)) return;
    const { code } = error;
    if (code === 'UNAUTHENTICATED' || (code === 'PERMISSION_DENIED' && this.#key.exceedsGrants !== true))
      this.#parts.observed.rejections.push({ ...this.#place, at: this.#parts.world.now, error: code });
  }

  /** Returns `api` with recording, for one call that begins now. */
  observe(api: NodeApi): NodeApi {
    const { world, ledger } = this.#parts;
    const begin = world.now;
    return overridden(api, {
      submit: async (namespace, specs, options) => {
        const results = await api.submit(namespace, specs, options);
        for (const [i, { error }] of results.entries()) {
          if (error === null) this.#succeeded('submit', specs[i]!.function, begin);
          else this.noteError(error);
        }
        return results;
      },
      change: async (name, request, call) => {
        const result = await api.change(name, request, call);
        if (name === 'cancelJob') {
          const { id } = request as RequestOf<'cancelJob'>;
          // The ledger lacks the jobs with durable steps.
          const known = ledger.submitted.get(id);
          if (known !== undefined) this.#succeeded('cancel', known.spec.function, begin);
        }
        return result;
      },
      getJob: async (namespace, id, read) => {
        const isLocal = read.consistency === 'eventual';
        // A replica that has the job but not yet the grant would report the job as missing.
        const minRevision = read.minRevision === 0 ? 0 : Math.max(read.minRevision, this.#key.revision);
        const job = await api.getJob(namespace, id, { ...read, minRevision });
        this.#succeeded(activityOf(job, read), job.function, isLocal ? this.#createdAfter(id) : begin);
        return job;
      },
      listJobs: async (query, read) => {
        const page = await api.listJobs(query, read);
        for (const job of new Map(page.jobs.map((one) => [one.function, one])).values())
          this.#succeeded(activityOf(job, read), job.function, begin);
        return page;
      },
      leaseJobs: async (request, call) => {
        const jobs = await api.leaseJobs(request, call);
        this.#received(jobs, 0);
        return jobs;
      },
      watchJob: (namespace, id, watcher, read) =>
        this.#watch(watcher, (observing) => api.watchJob(namespace, id, observing, read)),
      openSession: (options, port) =>
        this.#session(
          port,
          options.functions.map(({ name }) => name),
          (observing) => api.openSession(options, observing),
        ),
      attachSession: (options, port) =>
        this.#session(port, [], (observing) => api.attachSession(options, observing)),
    });
  }

  async #watch(watcher: JobWatcher, open: (watcher: JobWatcher) => Promise<Watch>): Promise<Watch> {
    const stream = this.#stream('read', []);
    const asOf = stream.begin;
    const watch = await open({
      ...watcher,
      state: (kind, job) => {
        stream.functions = [job.function];
        this.#succeeded('read', job.function, asOf, this.#revision);
        if (kind === 'ended') this.#ended(stream);
        watcher.state(kind, job);
      },
      failed: (error) => {
        this.#ended(stream, error);
        watcher.failed(error);
      },
    });
    this.#opened(stream);
    return overridden(watch, {
      close: () => {
        this.#ended(stream);
        watch.close();
      },
    });
  }

  async #session(
    port: SessionPort,
    functions: readonly string[],
    open: (port: SessionPort) => Promise<WorkerSession>,
  ): Promise<WorkerSession> {
    const stream = this.#stream('work', functions);
    const session = await open({
      ...port,
      assigned: (jobs) => {
        this.#received(jobs, this.#revision);
        port.assigned(jobs);
      },
      closed: (error) => {
        this.#ended(stream, error);
        port.closed(error);
      },
    });
    this.#opened(stream);
    return overridden(session, {
      changeFunctions: (offered) => {
        stream.functions = stream.functions.filter((fn) => offered.some(({ name }) => name === fn));
        return session.changeFunctions(offered);
      },
      detach: () => {
        this.#ended(stream);
        session.detach();
      },
      close: () => {
        this.#ended(stream);
        return session.close();
      },
    });
  }

  get #revision(): number {
    return this.#target.node?.booted?.core.appliedIndex ?? 0;
  }

  #createdAfter(job: string): number {
    return this.#parts.ledger.submitted.get(job)?.createdAfter ?? 0;
  }

  #received(jobs: readonly Assignment[], revision: number): void {
    for (const { job } of jobs) this.#succeeded('work', job.function, this.#createdAfter(job.id), revision);
  }

  #succeeded(activity: Activity, fn: string, asOf: number, revision = 0): void {
    const { world, observed } = this.#parts;
    const { key, node, process } = this.#place;
    observed.successes.push({ key, node, process, activity, fn, at: world.now, asOf, revision });
  }

  #stream(activity: Activity, functions: readonly string[]): OpenStream {
    return { ...this.#place, activity, functions, begin: this.#parts.world.now, end: Infinity };
  }

  #opened(stream: OpenStream): void {
    stream.begin = this.#parts.world.now;
    this.#parts.observed.streams.push(stream);
  }

  #ended(stream: OpenStream, error: GearmeshError | null = null): void {
    stream.end = Math.min(stream.end, this.#parts.world.now);
    this.noteError(error);
  }
}

/** A read counts as `observe` only if the job shows no content. */
function activityOf(job: JobView, { acceptsStates }: JobListOptions): Activity {
  const content = [
    job.payload.length,
    job.payloadBlob,
    job.result.length,
    job.resultBlob,
    job.uniqueKey,
    job.key,
  ];
  return acceptsStates && !content.some(Boolean) ? 'observe' : 'read';
}

/** Returns a view of `target` in which `members` replace its own members. */
function overridden<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get: (_, name) => {
      const member: unknown = members[name as keyof T] ?? target[name as keyof T];
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}
