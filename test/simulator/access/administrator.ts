import type { IssuedToken } from '../../../src/cluster/node/contract/access.js';
import type { NodeApi } from '../../../src/cluster/node/contract/interface.js';
import type { CallOptions } from '../../../src/cluster/node/index.js';
import type { Role } from '../../../src/cluster/state/access/types.js';
import type { AccessRequest, FinalAccess } from '../../checker/access/history.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type Reply, type WorkloadContext } from '../workload/context.js';
import { NAMESPACE } from '../workload/specs.js';
import { ADMIN_KEY, type Gates } from './gates.js';
import type { Key } from './observer.js';

const RETRY_MS = 100;
/** Time limit of a change that is repeated until it succeeds, in milliseconds. */
const ATTEMPT_MS = 1_000;

/** A grant without its principal. */
export interface Right {
  readonly role: Role;
  readonly fn: string;
}

export const ADMIN_RIGHT: Right = { role: 'admin', fn: '*' };

type Answer = Partial<IssuedToken> & { readonly revision: number };

/** Changes tokens and grants through the gates, and records each call. */
export class Administrator {
  readonly #context: WorkloadContext;
  readonly #gates: Gates;
  readonly #random: SeededRandom;
  #calls = 0;
  #names = 0;

  constructor(context: WorkloadContext, gates: Gates) {
    this.#context = context;
    this.#gates = gates;
    this.#random = context.random.fork();
  }

  /** Returns a token name that was never used. */
  newName(user: string): string {
    return `${user}-${++this.#names}`;
  }

  /** Creates a token with grants. Never resolves if the run ends first. */
  async issue(user: string, rights: readonly Right[]): Promise<Key> {
    let created: Answer | null = null;
    while (created === null) {
      const request = { action: 'token.create', token: this.newName(user) } as const;
      created = (await this.change(request, await this.#nextNode(), ADMIN_KEY, ATTEMPT_MS)).value;
    }
    const { id, name: token } = created.token!;
    const revision = await this.changeUntilDone(
      rights.map((right) => ({ action: 'grant', token, ...right })),
    );
    return { id, secret: created.secret!, token, revision };
  }

  /** Tries once to rotate a token. After null, the token is useless, because the rotation may still be applied. */
  async rotate(
    key: Key,
    lifetimeMs: number,
    overlapMs: number,
    avoided: SimNode | null,
  ): Promise<Key | null> {
    const request = { action: 'token.rotate', token: key.token, lifetimeMs, overlapMs } as const;
    const { value } = await this.change(request, await this.#nextNode(avoided), ADMIN_KEY, ATTEMPT_MS);
    return value === null ? null : { ...key, id: value.token!.id, secret: value.secret! };
  }

  /** Repeats changes until they are confirmed, and returns the highest revision. Never resolves if the run ends first. */
  async changeUntilDone(requests: readonly AccessRequest[], avoided: SimNode | null = null): Promise<number> {
    let revision = 0;
    for (let left = requests; left.length > 0; ) {
      const target = await this.#nextNode(avoided);
      const replies = await Promise.all(left.map((one) => this.change(one, target, ADMIN_KEY, ATTEMPT_MS)));
      revision = Math.max(revision, ...replies.map(({ value }) => value?.revision ?? 0));
      left = left.filter((_, i) => replies[i]!.fate !== 'done' && replies[i]!.error !== 'NOT_FOUND');
    }
    return revision;
  }

  /** Makes one call, on a connection of its own. */
  change(request: AccessRequest, target: SimNode, key: Key, ms?: number): Promise<Reply<Answer>> {
    const address = `administrator:${++this.#calls}`;
    return this.#context.call(
      { key, address },
      target,
      (node, call) => send(node, request, call),
      ({ value, ...reply }) => {
        const issued = value?.token?.id ?? '';
        const revision = value?.revision ?? 0;
        this.#gates.observed.changes.push({ ...request, ...reply, by: key.id, address, issued, revision });
        this.#context.world.note(
          `${key.id} ${Object.values(request).join(' ')} at ${reply.node} ${reply.fate} ${reply.error} ${issued}`,
        );
      },
      ms,
    );
  }

  /** Reads the tokens and the audit log of a node. Null if that fails. */
  async readFinal(target: SimNode): Promise<FinalAccess | null> {
    const { value } = await this.#context.call(
      { key: ADMIN_KEY, address: 'auditor:1' },
      target,
      async ({ access }, call) => {
        const read = { consistency: 'linearizable', minRevision: 0, ...call } as const;
        const tokens = (await access.listTokens(read)).map(({ name }) => name);
        return { node: target.name, tokens, audit: await access.listAudit(0, Infinity, read) };
      },
      ignoreReply,
    );
    return value;
  }

  async #nextNode(avoided: SimNode | null = null): Promise<SimNode> {
    const context = this.#context;
    for (;;) {
      await context.world.sleep(this.#random.between(1, RETRY_MS));
      const target = context.pickNode(this.#random);
      if (target !== null && target !== avoided && context.phase !== 'ended') return target;
    }
  }
}

function send(node: NodeApi, request: AccessRequest, call: CallOptions): Promise<Answer> {
  switch (request.action) {
    case 'token.create':
      return node.change('createToken', { name: request.token, lifetimeMs: 0 }, call);
    case 'token.rotate':
      return node.change(
        'rotateToken',
        { name: request.token, lifetimeMs: request.lifetimeMs, overlapMs: request.overlapMs },
        call,
      );
    case 'token.revoke':
      return node.change('revokeToken', { name: request.token }, call);
    default: {
      const { action, token, role, fn } = request;
      const namespace = role === 'admin' ? '*' : NAMESPACE;
      return node.change(action, { principal: `token:${token}`, role, namespace, fn }, call);
    }
  }
}
