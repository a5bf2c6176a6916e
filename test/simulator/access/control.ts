import type { AccessHistory, FinalAccess } from '../../checker/access/history.js';
import type { WorkloadContext } from '../workload/context.js';
import { Administrator, type Right } from './administrator.js';
import { Gates } from './gates.js';
import type { Key } from './observer.js';
import { Probe } from './probe.js';

/** Time limit for the first tokens and for the last reads, in virtual milliseconds. No fault is active then. */
const LIMIT_MS = 30_000;
/** Longest time between two calls of the probe, in virtual milliseconds. */
const PROBE_MS = 1_000;

/** Access control of a run. From its creation on, all calls of the workload pass through the gates. */
export class AccessControl {
  readonly context: WorkloadContext;
  /** The grants of each client and worker. The fault `ungrant` withdraws only grants with the role of the first one. */
  readonly users: ReadonlyMap<string, readonly Right[]>;
  readonly gates: Gates;
  readonly administrator: Administrator;
  readonly probe: Probe;
  /** Keys that a fault has hit. The probe keeps using them, because a restart or a snapshot must not restore them. */
  readonly oldKeys: Key[] = [];

  constructor(context: WorkloadContext, users: ReadonlyMap<string, readonly Right[]>) {
    this.context = context;
    this.users = users;
    this.gates = new Gates(context.cluster, context.ledger);
    this.administrator = new Administrator(context, this.gates);
    this.probe = new Probe(context);
    context.gates = this.gates;
  }

  /** Runs the simulation until each user has a token, and starts the probe. Throws if the tokens cannot be created. */
  async start(): Promise<void> {
    const { context, users, gates } = this;
    for (const user of users.keys()) context.runInBackground('administrator', this.renew(user));
    if (!(await context.world.run(context.world.now + LIMIT_MS, () => gates.keys.size === users.size)))
      throw new Error(`the first tokens were not created within ${LIMIT_MS} virtual ms`);
    context.runInBackground('probe', this.#runProbe());
  }

  /** Gives the user a new token. */
  async renew(user: string): Promise<void> {
    this.gates.keys.set(user, await this.administrator.issue(user, this.users.get(user)!));
  }

  /** Reads the audit log at each node and returns the history. Call it after the workload has stopped. */
  async finish(skewMs: number): Promise<AccessHistory> {
    const { cluster, world, violations } = this.context;
    const finals: FinalAccess[] = [];
    for (const node of cluster.running) {
      let isDone = false;
      void this.administrator.readFinal(node).then((final) => {
        if (final === null) violations.push(`${node.name} did not return its tokens and its audit log`);
        else finals.push(final);
        isDone = true;
      });
      await world.run(world.now + LIMIT_MS, () => isDone);
    }
    return { ...this.gates.observed, finals, skewMs };
  }

  async #runProbe(): Promise<void> {
    const { context, oldKeys, probe } = this;
    const random = context.random.fork();
    while (context.phase === 'active') {
      await context.world.sleep(random.between(1, PROBE_MS));
      const target = context.pickNode(random);
      if (target === null) continue;
      const [user, rights] = random.pick([...this.users]);
      if (oldKeys.length > 0 && random.chance(500)) probe.read(random.pick(oldKeys), target);
      else probe.exceed(this.gates.keys.get(user)!, rights, target);
    }
  }
}
