import type {
  Assignment,
  JobWatcher,
  LeaseRequest,
  NodeApi,
  ReadOptions,
  SessionPort,
  WorkerSession,
} from '../../../../src/cluster/node/contract/interface.js';
import type { Grant, Role } from '../../../../src/cluster/state/access/types.js';
import type { GearmeshError } from '../../../../src/cluster/state/errors.js';
import type { FunctionSpec, JobSpec, Outcome } from '../../../../src/cluster/state/types.js';
import type { GateOptions } from '../../../../src/server/access/gate.js';
import type { Caller, Gate } from '../../../../src/server/access/types.js';
import type { Remote } from '../../../../src/shared/base/wire/remote.js';
import { RuleFixture } from '../../../sim-runs/rules/fixture.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { ADMIN_TOKEN, testGate } from '../../../support/access.js';
import { jobSpec } from '../../cluster/node/parts.js';

export const REMOTE: Remote = { address: '127.0.0.1:4000', isEncrypted: true, certificate: null };
export const LATEST: ReadOptions = { consistency: 'linearizable', minRevision: 0 };
export const EACH = { allOrNothing: false };

/** A role, and a pattern of functions in the namespace `default`. */
type RoleFor = readonly [Role, string];

export function grantOf(token: string, [role, fn]: RoleFor): Grant {
  return { principal: `token:${token}`, role, namespace: role === 'admin' ? '*' : 'default', fn };
}

export function offer(...names: string[]): FunctionSpec[] {
  return names.map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
}

export function leaseRequest(fn: string, fields: Partial<LeaseRequest> = {}): LeaseRequest {
  const limits = { maxJobs: 1, bytesMax: 1_000_000, waitMs: 0, durationMs: 600_000 };
  return { namespace: 'default', worker: 'w', functions: offer(fn), requestId: '', ...limits, ...fields };
}

export function completed(token: number): Outcome {
  return {
    kind: 'complete',
    seq: 0,
    token,
    result: Buffer.from('done'),
    resultBlob: null,
    resultContentType: '',
    dataCount: 0,
  };
}

export function specOf(api: NodeApi, fn: string): JobSpec {
  return jobSpec({ id: api.newJobId(), function: fn });
}

/** Records what a session or a watch receives. */
export class Recorder implements SessionPort, JobWatcher {
  readonly jobs: Assignment[] = [];
  readonly events: string[] = [];
  assigned = (jobs: readonly Assignment[]) => void this.jobs.push(...jobs);
  leasesLost = () => void this.events.push('lost');
  cancelRequested = () => void this.events.push('cancel');
  redirect = () => void this.events.push('redirect');
  drain = () => void this.events.push('drain');
  closed = (error: GearmeshError | null) => void this.events.push(error?.code ?? 'closed');
  state = (kind: string) => void this.events.push(kind);
  progress = () => void this.events.push('progress');
  data = () => void this.events.push('data');
  dataGap = () => void this.events.push('gap');
  failed = this.closed;
}

/** A simulated cluster with a gate at each node. The administrator calls the leader, all other callers call a follower. */
export class AccessFixture extends RuleFixture {
  readonly #gates = new WeakMap<NodeApi, Gate>();
  #options: Partial<GateOptions> = {};

  static async create(options: Partial<GateOptions> = {}): Promise<AccessFixture> {
    const fixture = new AccessFixture(20);
    fixture.#options = options;
    for (const node of fixture.cluster.nodes) void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    return fixture;
  }

  gate(at: SimNode = this.follower): Gate {
    const node = at.node!;
    const gate =
      this.#gates.get(node) ??
      testGate(node, {
        source: node.accessSource,
        clock: this.world.clock(0),
        isConfigured: true,
        ...this.#options,
      });
    this.#gates.set(node, gate);
    return gate;
  }

  get admin(): NodeApi {
    return (this.gate(this.leader).connect('grpc', REMOTE).caller(`Bearer ${ADMIN_TOKEN}`) as Caller).api;
  }

  get anonymous(): Caller {
    return this.gate().connect('grpc', REMOTE).caller();
  }

  async token(name: string, roles: readonly RoleFor[], lifetimeMs = 0): Promise<string> {
    const { secret } = await this.settled(this.admin.change('createToken', { name, lifetimeMs }, {}));
    for (const role of roles) await this.settled(this.admin.change('grant', grantOf(name, role), {}));
    return secret;
  }

  async connect(secret: string, at?: SimNode): Promise<Caller> {
    return this.gate(at).connect('grpc', REMOTE).caller(`Bearer ${secret}`);
  }

  /** Returns the caller of a new token, once all nodes have its grants. */
  async caller(name: string, ...roles: RoleFor[]): Promise<Caller> {
    const secret = await this.token(name, roles);
    await this.until(() => this.agree());
    return this.connect(secret);
  }

  /** Submits a job without an access check. */
  job(fn: string, fields: Partial<JobSpec> = {}): Promise<string> {
    return this.submit(this.leader, { function: fn, ...fields });
  }

  open(api: NodeApi, port: SessionPort, ...names: string[]): Promise<WorkerSession> {
    const o = { namespace: 'default', name: 'w', functions: offer(...names), resumable: true, credit: 10 };
    return this.settled(api.openSession(o, port));
  }

  /** Returns `OK`, or the code of the error that the call rejects with or returns. */
  code(call: Promise<unknown>): Promise<string> {
    return this.settled(codeOf(call));
  }
}

export function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    (result) => ([result].flat()[0] as { error?: GearmeshError | null } | undefined)?.error?.code ?? 'OK',
    (error: GearmeshError) => error.code ?? String(error),
  );
}
