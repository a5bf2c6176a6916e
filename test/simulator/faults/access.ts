import type { AccessRequest } from '../../checker/access/history.js';
import { ADMIN_RIGHT, type Right } from '../access/administrator.js';
import type { AccessControl } from '../access/control.js';
import type { Key } from '../access/observer.js';
import type { SimNode } from '../cluster.js';
import type { AccessFaultKind } from '../plan.js';
import type { FaultContext } from './context.js';
import { Partition } from './partition.js';

/** Range of the time between two faults. All times in this file are virtual milliseconds. */
const INTERVAL_MS = [500, 6_000] as const;
/** Range of the time for which a user keeps a key that has lost its permission. */
const LOCKED_OUT_MS = [50, 2_500] as const;
const LIFETIMES_MS = [1_500, 4_000];
const OVERLAPS_MS = [0, 0, 1_500, 4_000];
/** Range of the time for which a node is cut off so that it misses a withdrawal. */
const CUT_MS = [200, 1_200] as const;
const CUT_PERMILLE = 300;
/** Time for a few calls in a working cluster. */
const SETTLE_MS = 30;
/** A fault is effective if a node rejects the key within this time. */
const EFFECT_MS = 8_000;

/**
 * Faults of credentials. They have their own schedule, so they overlap with all other faults and do not make those rarer. Each
 * user gets a valid key again.
 */
export class AccessFaults {
  readonly #context: FaultContext;
  readonly #access: AccessControl;
  /** Users that a fault is affecting. */
  readonly #busy = new Set<string>();

  constructor(context: FaultContext, access: AccessControl) {
    this.#context = context;
    this.#access = access;
  }

  /** Injects faults of these kinds until the fault phase ends. */
  start(kinds: readonly AccessFaultKind[]): void {
    const { world, random } = this.#context;
    world.after(random.between(...INTERVAL_MS), () => {
      if (this.#context.isEnded) return;
      const kind = random.pick(kinds);
      const fault = kind === 'revoked-administrator' ? this.#hitAdministrator() : this.#hitUser(kind);
      this.#access.context.runInBackground(kind, fault);
      this.start(kinds);
    });
  }

  async #hitUser(kind: AccessFaultKind): Promise<void> {
    const { world, random, cluster } = this.#context;
    const { users, gates, probe, administrator } = this.#access;
    const [user, rights] = random.pick([...users]);
    if (this.#busy.has(user)) return;
    this.#busy.add(user);
    const right = random.pick(rights.filter(({ role }) => role === rights[0]!.role));
    const lifetimeMs = random.pick(LIFETIMES_MS);
    const current = gates.keys.get(user)!;
    const key = kind === 'expire' ? await administrator.rotate(current, lifetimeMs, 0, null) : current;
    let next: Key | null = null;
    if (key !== null) {
      gates.keys.set(user, key);
      this.#count(kind, key);
      if (right.role === 'worker')
        for (const node of cluster.running) probe.openIdleSession(key, node, right.fn);
      await world.sleep(kind === 'expire' ? lifetimeMs : SETTLE_MS);
      const cut = random.chance(CUT_PERMILLE) ? this.#cutOffFollower() : null;
      if (kind === 'rotate') next = await administrator.rotate(key, 0, random.pick(OVERLAPS_MS), cut);
      else if (kind !== 'expire')
        await administrator.changeUntilDone([withdrawal(key, kind === 'ungrant' ? right : null)], cut);
      await world.sleep(1);
      for (const node of cluster.running) probe.read(key, node);
      this.#access.oldKeys.push(key);
    }
    if (next === null) {
      await world.sleep(random.between(...LOCKED_OUT_MS));
      await this.#access.renew(user);
    } else {
      gates.keys.set(user, next);
    }
    this.#busy.delete(user);
  }

  /** A second administrator creates tokens through a node that is cut off, both before and after it loses its role. */
  async #hitAdministrator(): Promise<void> {
    const { world, random } = this.#context;
    const { administrator, context } = this.#access;
    const key = await administrator.issue('deputy', [ADMIN_RIGHT]);
    const createAt = (node: SimNode | null): void => {
      if (node === null) return;
      const request = { action: 'token.create', token: administrator.newName('guest') } as const;
      context.runInBackground('deputy', administrator.change(request, node, key));
    };
    createAt(context.pickNode(random));
    await world.sleep(SETTLE_MS);
    const cut = this.#cutOffFollower();
    const target = cut ?? context.pickNode(random);
    this.#count('revoked-administrator', key);
    createAt(target);
    await administrator.changeUntilDone([withdrawal(key, random.chance(300) ? ADMIN_RIGHT : null)], cut);
    await world.sleep(1);
    createAt(target);
    this.#access.oldKeys.push(key);
  }

  /** Isolates a follower for a short time and returns it. Null if the others might then have no majority. */
  #cutOffFollower(): SimNode | null {
    const { cluster, random, isEnded, isHealthy } = this.#context;
    if (isEnded || !isHealthy || cluster.nodes.length < 3) return null;
    const node = random.pick(cluster.nodes.filter((one) => one !== cluster.leader));
    const partition = new Partition(cluster);
    partition.set([cluster.nodes.filter((one) => one !== node)], random.chance(500));
    this.#context.runAfter(random.between(...CUT_MS), () => partition.heal());
    return node;
  }

  #count(kind: AccessFaultKind, { id }: Key): void {
    const { coverage, world } = this.#context;
    coverage.injected(kind);
    world.after(EFFECT_MS, () => {
      if (this.#access.gates.observed.rejections.some(({ key }) => key === id)) coverage.effective(kind);
    });
  }
}

/** The request that withdraws a grant, or the whole token if `right` is null. */
function withdrawal({ token }: Key, right: Right | null): AccessRequest {
  return right === null ? { action: 'token.revoke', token } : { action: 'ungrant', token, ...right };
}
