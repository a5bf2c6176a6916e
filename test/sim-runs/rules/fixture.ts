import type {
  OutcomeResult,
  SessionOutcome,
  SessionPort,
  WorkerSession,
} from '../../../src/cluster/node/index.js';
import type { SimNode } from '../../simulator/cluster.js';
import { SimFixture } from '../../unit/cluster/node/sim-fixture.js';

/** A lease as its worker received it. */
export interface ReceivedLease {
  readonly job: string;
  readonly token: number;
  readonly attempt: number;
}

export interface TestWorker {
  readonly session: WorkerSession;
  readonly leases: ReceivedLease[];
  /** One line for each lost lease and for the end of the worker's connection. */
  readonly messages: string[];
}

/** Log syncs of a node that are held back. */
export interface HeldSyncs {
  /** Number of syncs that were held back so far. */
  readonly count: number;
  /** Completes the syncs that are waiting. Later ones wait again. */
  releaseWaiting(): void;
  /** Completes all syncs, now and later. */
  releaseAll(): void;
}

/** A simulated cluster with helpers to bring about a specific interleaving. */
export class RuleFixture extends SimFixture {
  static override async started(
    seed: number,
    options: ConstructorParameters<typeof SimFixture>[1] = {},
  ): Promise<RuleFixture> {
    const fixture = new RuleFixture(seed, options);
    for (const node of fixture.cluster.nodes) void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    return fixture;
  }

  get followers(): SimNode[] {
    return this.cluster.nodes.filter((node) => node !== this.cluster.leader);
  }

  /** Blocks frames between two nodes in both directions. */
  cut(a: SimNode, b: SimNode): void {
    this.cluster.network.cut(a.name, b.name);
    this.cluster.network.cut(b.name, a.name);
  }

  /** Isolates a node. `noticed`: the other nodes detect the broken connections at once; the isolated one does not. */
  isolate(node: SimNode, noticed = false): void {
    for (const other of this.cluster.nodes) if (other !== node) this.cut(node, other);
    if (!noticed) return;
    for (const other of this.cluster.nodes) {
      if (other !== node) this.cluster.network.runningTransport(other.name)!.drop(node.name, 'closed');
    }
  }

  heal(): void {
    this.cluster.network.heal();
  }

  holdSyncs(node: SimNode): HeldSyncs {
    const before = node.disk.before!;
    const waiting: (() => void)[] = [];
    let held = true;
    let count = 0;
    node.disk.before = async (operation) => {
      if (held && operation.kind === 'sync' && operation.path.includes('/wal/')) {
        count += 1;
        await new Promise<void>((resolve) => waiting.push(resolve));
      }
      await before(operation);
    };
    const releaseWaiting = (): void => {
      for (const resolve of waiting.splice(0)) resolve();
    };
    return {
      get count() {
        return count;
      },
      releaseWaiting,
      releaseAll: () => {
        held = false;
        releaseWaiting();
      },
    };
  }

  /** Opens a session, or attaches an existing one at this node with the tokens that its worker holds. */
  async startWorker(
    node: SimNode,
    credit: number,
    o: {
      resumable?: boolean;
      name?: string;
      attach?: { session: WorkerSession; heldTokens: readonly number[] };
    } = {},
  ): Promise<TestWorker> {
    const leases: ReceivedLease[] = [];
    const messages: string[] = [];
    const port: SessionPort = {
      assigned: (jobs) =>
        leases.push(...jobs.map(({ job, token, attempt }) => ({ job: job.id, token, attempt }))),
      leasesLost: (lost) => messages.push(...lost.map(({ token, reason }) => `lost ${token} ${reason}`)),
      cancelRequested: () => {},
      redirect: () => {},
      drain: () => {},
      closed: (error) => messages.push(error?.code ?? 'closed'),
    };
    const { resumable = true, name = 'w', attach } = o;
    const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
    const opened =
      attach === undefined
        ? node.node!.openSession({ namespace: 'default', name, functions, resumable, credit: 0 }, port)
        : node.node!.attachSession(
            { session: attach.session.id, secret: attach.session.secret, heldTokens: attach.heldTokens },
            port,
          );
    const session = await this.settled(opened);
    if (credit > 0) {
      session.credit(credit);
      await this.until(() => leases.length > 0 || this.core(node).session(session.id)?.credit === credit);
    }
    return { session, leases, messages };
  }

  async makeLeader(node: SimNode): Promise<void> {
    if (this.cluster.leader === node) return;
    await this.until(() => this.cluster.leader !== null);
    this.leader.node!.engine!.transferTo(node.name);
    await this.until(() => this.cluster.leader === node);
  }

  /** Records the result of a call that the test does not await. */
  recordResult(calls: string[], name: string, work: Promise<unknown>): void {
    work.then(
      () => calls.push(`${name} done`),
      (error: { code?: string; message: string }) => calls.push(`${name} ${error.code ?? error.message}`),
    );
  }

  seqOf(node: SimNode, job: string): number {
    return this.core(node).seqOf('default', job);
  }

  stateOf(node: SimNode, job: string): string {
    const seq = this.seqOf(node, job);
    return seq === 0 ? 'absent' : (this.core(node).stateOf(seq) ?? 'gone');
  }

  async outcome(worker: TestWorker, outcome: SessionOutcome): Promise<OutcomeResult> {
    const [result] = await this.settled(worker.session.settle([outcome], 0));
    return result!;
  }
}

export function completion({ job, token }: ReceivedLease, text = 'result'): SessionOutcome {
  return {
    kind: 'complete',
    jobId: job,
    token,
    result: Buffer.from(text),
    resultBlob: null,
    resultContentType: '',
    dataCount: 0,
  };
}
