import type { CallOptions, NodeApi, SessionPort } from '../../../src/cluster/node/index.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from '../workload/context.js';
import { ALL_FUNCTIONS, NAMESPACE, SpecSource } from '../workload/specs.js';
import type { Right } from './administrator.js';
import type { Key } from './observer.js';

/** Time for which an idle session stays open, in milliseconds. It exceeds the lifetimes and overlaps of keys. */
const SESSION_MS = 9_000;
/** No token of a client or worker has a grant for this function. */
const FOREIGN_FUNCTION = 'payroll';
const FIRST_JOBS = {
  namespace: NAMESPACE,
  function: '',
  states: [],
  uniqueKey: '',
  pageSize: 10,
  after: 0,
  budget: 100,
} as const;

const IDLE_PORT: SessionPort = {
  assigned: ignoreReply,
  leasesLost: ignoreReply,
  cancelRequested: ignoreReply,
  redirect: ignoreReply,
  drain: ignoreReply,
  closed: ignoreReply,
};

/** Makes the calls that clients and workers do not make: with old keys, and beyond their grants. None of them may change a job. */
export class Probe {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, 'probe');
  }

  /** Reads a recent job of any function. */
  read(key: Key, target: SimNode): void {
    const id = this.#context.ledger.pick(this.#random)?.spec.id;
    if (id === undefined) return;
    const consistency = this.#random.chance(750) ? 'linearizable' : 'eventual';
    this.#call(key, target, (node, call) =>
      node.getJob(NAMESPACE, id, { consistency, minRevision: 0, acceptsStates: true, ...call }),
    );
  }

  /** Opens a session without credit. It exchanges no messages, so only the node's own recheck can end it early. */
  openIdleSession(key: Key, target: SimNode, fn: string): void {
    const functions = [{ name: fn, concurrency: 0, runTimeoutMs: 0 }];
    const options = {
      namespace: NAMESPACE,
      name: 'probe',
      functions,
      resumable: false,
      reserves: false,
      credit: 0,
    };
    this.#call(key, target, async (node) => {
      const clock = target.clock!;
      const session = await node.openSession(options, IDLE_PORT);
      clock.setTimer(SESSION_MS, () => session.detach());
    });
  }

  /** Makes a random call, which `rights` do not permit unless it is a read. */
  exceed(key: Key, rights: readonly Right[], target: SimNode): void {
    const random = this.#random;
    const lacks = (fn: string, ...roles: Right['role'][]): boolean =>
      !rights.some((one) => one.role === 'admin' || (one.fn === fn && roles.includes(one.role)));
    const fn = random.pick([...ALL_FUNCTIONS, FOREIGN_FUNCTION]);
    const job = this.#context.ledger.pick(random)?.spec;
    const action = random.pick(['submit', 'cancel', 'offer', 'list', 'read']);
    if (action === 'submit' && lacks(fn, 'submitter')) {
      const specs = [this.#specs.create({ function: fn })];
      this.#call(key, target, (node, call) =>
        node.submit(NAMESPACE, specs, { allOrNothing: false, ...call }),
      );
    } else if (action === 'cancel' && job !== undefined && lacks(job.function, 'submitter', 'operator')) {
      this.#call(key, target, (node, call) =>
        node.change('cancelJob', { namespace: NAMESPACE, id: job.id, reason: 'probe', graceMs: 0 }, call),
      );
    } else if (action === 'offer' && lacks(fn, 'worker')) {
      this.openIdleSession(key, target, fn);
    } else if (action === 'list') {
      this.#call(key, target, (node, call) =>
        node.listJobs(FIRST_JOBS, {
          consistency: 'linearizable',
          minRevision: 0,
          acceptsStates: true,
          ...call,
        }),
      );
    } else {
      this.read(key, target);
    }
  }

  #call(key: Key, target: SimNode, work: (node: NodeApi, call: CallOptions) => Promise<unknown>): void {
    const context = this.#context;
    if (context.phase !== 'active') return;
    const login = { key: { ...key, exceedsGrants: true }, address: 'probe:1' };
    context.runInBackground('probe', context.call(login, target, work, ignoreReply));
  }
}
