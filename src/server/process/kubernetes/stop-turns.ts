import type { ClusterView, GearmeshNode } from '../../../cluster/node/index.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { Random } from '../../../shared/common/random.js';
import { checkRestart, type RestartCheck } from '../../health/restart-check.js';

/** Time limit for the state of another node. */
const STATE_MS = 1_000;
/** Time limit for a decision, which may wait for those of all other nodes. */
const DECISION_MS = 10_000;

export type View = Pick<ClusterView, 'leader' | 'members'>;

/** The body of the request `stop-turn`. */
interface TurnRequest {
  readonly claim: number;
  /** The members that are being scaled down. */
  readonly leaving: readonly string[];
}

/** The answer to the request `stop-state`. */
interface StopState {
  /** True once the node has received its signal. */
  readonly isSignalled: boolean;
  /** Random id of the request for a turn that is pending or was granted; 0: none. */
  readonly claim: number;
}

/** `unknown`: the node is starting. */
type PeerState = StopState | 'unknown' | 'unreachable';

/** Checks whether a majority remains without the node `name`. `absent`: further nodes that do not count, each with the reason. */
export function checkStop(
  { leader, members }: View,
  name: string,
  absent: ReadonlyMap<string, string> = new Map(),
): RestartCheck {
  const nodes = members.map((one) => ({ ...one, condition: absent.get(one.name) ?? one.condition }));
  // Replicas that differ are no reason to wait, because their repair needs a restart.
  return checkRestart({ leader, hashDisagreement: '', nodes }, name);
}

export function scaledDown(names: readonly string[]): Map<string, string> {
  return new Map(names.map((name) => [name, 'scaled down']));
}

/**
 * The leader decides which node may stop, one request after the other.
 *
 * Rule: stops take turns. A node holds a claim from before its request until it is refused, or until its process ends. For each
 * decision, the leader requests the claims of all members, and does not count a member with a claim. The decision that begins last
 * therefore sees all earlier turns, whichever node has granted them. No turn is stored, so none has to expire.
 */
export class StopTurns {
  readonly #node: Pick<GearmeshNode, 'name' | 'requests' | 'cluster' | 'engine'>;
  readonly #random: Random;
  #isSignalled = false;
  #claim = 0;
  /** The claims whose decision this node has not begun yet. */
  readonly #queued = new Set<number>();
  #lastDecision: Promise<unknown> = Promise.resolve();

  /** Begins to answer the requests of the other nodes. */
  constructor(node: GearmeshNode, random: Random) {
    this.#node = node;
    this.#random = random;
    node.answerStop = (from, topic, body) =>
      topic === 'stop-state' ? this.#state : this.#enqueue(from, readRequest(body));
  }

  signalled(): void {
    this.#isSignalled = true;
  }

  /** Requests the turn of this node. If it is granted, the node must stop. Never rejects. */
  async request(leader: string, leaving: readonly string[]): Promise<RestartCheck> {
    this.#claim = 1 + this.#random.below(2 ** 31);
    const check = await this.#ask(leader, { claim: this.#claim, leaving }).catch((error: Error) => ({
      ok: false,
      reason: `the leader has not granted its turn: ${error.message}`,
    }));
    if (check.ok) this.#node.engine?.startDraining();
    else this.#claim = 0;
    return check;
  }

  /** Resolves to true if each member that can be reached is known to have received its signal. */
  async areAllSignalled({ members }: View): Promise<boolean> {
    const states = await Promise.all(members.map(({ name }) => this.#stateOf(name)));
    return states.every((state) => state === 'unreachable' || (state !== 'unknown' && state.isSignalled));
  }

  get #state(): StopState {
    return { isSignalled: this.#isSignalled, claim: this.#claim };
  }

  async #ask(leader: string, request: TurnRequest): Promise<RestartCheck> {
    const { name, requests } = this.#node;
    if (leader === name) return this.#enqueue(name, request);
    try {
      const answer = (await requests.request(leader, 'stop-turn', request, DECISION_MS)) as RestartCheck;
      return { ok: answer.ok === true, reason: String(answer.reason) };
    } catch (error) {
      // A leader that is still starting cannot decide. Two nodes that decide for themselves see each other's claims, and try again.
      if (isUnknownTopic(error)) return this.#enqueue(name, request);
      throw error;
    }
  }

  #enqueue(name: string, request: TurnRequest): Promise<RestartCheck> {
    this.#queued.add(request.claim);
    const decision = this.#lastDecision.then(() => this.#decide(name, request));
    this.#lastDecision = decision.catch(() => {});
    return decision;
  }

  async #decide(name: string, { claim, leaving }: TurnRequest): Promise<RestartCheck> {
    this.#queued.delete(claim);
    const readView = (): Promise<View> => this.#node.cluster({ consistency: 'eventual', minRevision: 0 });
    const others = (await readView()).members.filter((one) => one.name !== name);
    const states = new Map(
      await Promise.all(others.map(async (one) => [one.name, await this.#stateOf(one.name)] as const)),
    );
    const view = await readView();
    const absent = scaledDown(leaving);
    for (const member of view.members) {
      const state = states.get(member.name) ?? 'unreachable';
      if (state === 'unreachable') absent.set(member.name, state);
      else if (state !== 'unknown' && state.claim !== 0 && !this.#queued.has(state.claim))
        absent.set(member.name, 'stopping');
    }
    return checkStop(view, name, absent);
  }

  async #stateOf(name: string): Promise<PeerState> {
    if (name === this.#node.name) return this.#state;
    try {
      const { isSignalled, claim } = (await this.#node.requests.request(
        name,
        'stop-state',
        null,
        STATE_MS,
      )) as StopState;
      return { isSignalled: isSignalled === true, claim };
    } catch (error) {
      return isUnknownTopic(error) ? 'unknown' : 'unreachable';
    }
  }
}

function readRequest(body: unknown): TurnRequest {
  const { claim, leaving } = (body ?? {}) as Record<string, unknown>;
  if (typeof claim !== 'number' || !Array.isArray(leaving)) throw new GearmeshError('INVALID_FIELD');
  return { claim, leaving: leaving.map(String) };
}

function isUnknownTopic(error: unknown): boolean {
  return error instanceof GearmeshError && error.code === 'INTERNAL';
}
