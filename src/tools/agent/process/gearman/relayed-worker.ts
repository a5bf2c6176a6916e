import { randomUUID } from 'node:crypto';
import { packet, REQUEST_MAGIC, response, PACKET_TYPE as T } from '../../../../server/api/gearman/packets.js';
import { nameFromBytes } from '../../../../server/api/gearman/text.js';
import { firstArgument, type Outlet, type Piece } from './pieces.js';

export interface WorkerPort {
  /** Resolves when the owner of the connection is known. */
  identify(): Promise<void>;
  /** A node has accepted the functions. */
  confirmed(): void;
}

const NO_JOB = response(T.NO_JOB);
const PRE_SLEEP = packet(REQUEST_MAGIC, T.PRE_SLEEP);
const RESET_ABILITIES = packet(REQUEST_MAGIC, T.RESET_ABILITIES);
/** A node answers ECHO_REQ after the cluster has stored the functions and outcomes that came before it. */
const BARRIER_TEXT = randomUUID();
const BARRIER = packet(REQUEST_MAGIC, T.ECHO_REQ, [BARRIER_TEXT]);

/**
 * The state of a Gearman worker that connects through the agent. The worker keeps its connection when a node is lost, and each of its
 * requests for a job gets a prompt answer.
 *
 * Example: the node fails while the worker is idle. The relay connects to another node, and this class repeats the worker's CAN_DO
 * packets there. Meanwhile it answers GRAB_JOB with NO_JOB. A request must not wait for the new session: the Perl worker closes its
 * connection after half a second, even if a job is on its way.
 *
 * Requests reach a node only in the stage `open`. It begins when the cluster has stored the functions, which the answer to an ECHO_REQ
 * (a *barrier*) proves, and when the agent knows which local process owns the connection.
 *
 *     none ──connected──▶ connected ──first request──▶ confirming ──ECHO_RES──▶ confirmed ──owner known──▶ open
 *
 * A running job loses its lease with the connection to its node. The worker is not notified: its reports for that job are dropped.
 */
export class RelayedWorker {
  /** Called after each change of the values below. */
  onChange: () => void = () => {};
  /** True once the worker has requested a job and the cluster has accepted its functions. */
  isReady = false;
  isEnded = false;
  /** Number of outcomes that the worker has reported. */
  outcomes = 0;
  /** Time by `performance.now()` since which the worker has found no job; undefined while it finds some. */
  idleSince: number | undefined;
  readonly #local: Outlet;
  readonly #port: WorkerPort;
  /** CAN_DO or CAN_DO_TIMEOUT of each function. */
  readonly #abilities = new Map<string, Buffer>();
  /** Handles of the running jobs. False: the lease ended with the connection to its node. */
  readonly #jobs = new Map<string, boolean>();
  #node: Outlet | undefined;
  #stage: 'none' | 'connected' | 'confirming' | 'confirmed' | 'open' = 'none';
  #owner: 'unasked' | 'asked' | 'known' = 'unasked';
  /** Numbers of requests that the node has not answered. */
  #grabs = 0;
  #barriers = 0;
  #hasAsked = false;
  #isAsleep = false;
  /** True from an outcome until the next request, because a handler may continue after it has sent its outcome. */
  #isFinishing = false;
  /** True if the node may have a job or an outcome of this worker that no barrier has covered. */
  #isUnsettled = false;
  #isDraining = false;

  constructor(local: Outlet, port: WorkerPort) {
    this.#local = local;
    this.#port = port;
  }

  get functions(): string[] {
    return Array.from(this.#abilities.keys(), (name) => nameFromBytes(Buffer.from(name, 'latin1')));
  }

  get needsNode(): boolean {
    return this.#abilities.size > 0 && !this.#isDraining && !this.isEnded;
  }

  get hasLease(): boolean {
    return [...this.#jobs.values()].includes(true);
  }

  /** True if the worker can be ended without an effect on any job. */
  get isDrained(): boolean {
    const open = this.#jobs.size + this.#grabs + this.#barriers;
    return this.isEnded || (this.#isDraining && open === 0 && !this.#isFinishing && !this.#isUnsettled);
  }

  /** Ends the supply of jobs. A request that the node already has may still bring one. */
  drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    // The node returns the jobs that it has reserved for this worker.
    this.#node?.insert(RESET_ABILITIES);
    this.advance();
  }

  connected(node: Outlet): void {
    this.#node = node;
    this.#stage = 'connected';
    if (!this.#isDraining) for (const bytes of this.#abilities.values()) node.insert(bytes);
  }

  disconnected(): void {
    this.#node = undefined;
    this.#stage = 'none';
    this.#barriers = 0;
    this.#isUnsettled = false;
    for (const handle of this.#jobs.keys()) this.#jobs.set(handle, false);
    for (; this.#grabs > 0; this.#grabs--) this.#local.insert(NO_JOB);
  }

  end(): void {
    this.isEnded = true;
  }

  /** Handles the first piece of a packet. Returns false if it is not one of a worker. */
  fromProgram(piece: Piece): boolean {
    switch (piece.type) {
      case T.CAN_DO:
      case T.CAN_DO_TIMEOUT:
      case T.CANT_DO:
      case T.RESET_ABILITIES:
        if (piece.isLast) this.#changeAbilities(piece);
        return piece.isLast;
      case T.PRE_SLEEP:
      case T.GRAB_JOB:
      case T.GRAB_JOB_UNIQ:
      case T.GRAB_JOB_ALL:
        this.#request(piece);
        return true;
      case T.WORK_COMPLETE:
      case T.WORK_FAIL:
      case T.WORK_EXCEPTION:
        this.#report(piece, true);
        return true;
      case T.WORK_STATUS:
      case T.WORK_DATA:
      case T.WORK_WARNING:
        this.#report(piece, false);
        return true;
      default:
        return piece.type === T.ALL_YOURS;
    }
  }

  /** Observes the first piece of a packet. Returns false if the program must not get the packet. */
  fromNode(piece: Piece): boolean {
    switch (piece.type) {
      case T.NOOP:
        this.#isAsleep = false;
        return !this.#isDraining;
      case T.NO_JOB:
        this.#grabs--;
        this.idleSince ??= performance.now();
        return true;
      case T.JOB_ASSIGN:
      case T.JOB_ASSIGN_UNIQ:
      case T.JOB_ASSIGN_ALL:
        this.#grabs--;
        this.#jobs.set(firstArgument(piece), true);
        this.idleSince = undefined;
        return true;
      case T.ECHO_RES:
        if (firstArgument(piece) !== BARRIER_TEXT) return true;
        this.#barriers--;
        if (this.#stage === 'confirming') this.#stage = 'confirmed';
        return false;
      default:
        return true;
    }
  }

  /** Takes the steps that have become possible. Called after each batch of packets. */
  advance(): void {
    if (this.#isDraining) {
      if (this.#isUnsettled && this.#jobs.size + this.#grabs === 0) this.#barrier();
    } else if (this.#stage === 'connected' && this.#hasAsked && this.#abilities.size > 0) {
      this.#stage = 'confirming';
      this.#barrier();
    } else if (this.#stage === 'confirmed' && this.#owner === 'known') {
      this.#stage = 'open';
      this.isReady = true;
      this.#isUnsettled = true;
      this.#port.confirmed();
      if (this.#isAsleep) this.#node!.insert(PRE_SLEEP);
    }
    this.onChange();
  }

  #barrier(): void {
    this.#isUnsettled = false;
    this.#barriers++;
    this.#node!.insert(BARRIER);
  }

  #changeAbilities(piece: Piece): void {
    if (piece.type === T.RESET_ABILITIES) this.#abilities.clear();
    else if (piece.type === T.CANT_DO) this.#abilities.delete(firstArgument(piece));
    else this.#abilities.set(firstArgument(piece), Buffer.from(piece.bytes));
    if (!this.#isDraining) this.#node?.forward(piece);
    if (this.#owner !== 'unasked') return;
    this.#owner = 'asked';
    void this.#port.identify().then(() => {
      this.#owner = 'known';
      this.advance();
    });
  }

  #request(piece: Piece): void {
    this.#hasAsked = true;
    this.#isFinishing = false;
    this.#isAsleep = piece.type === T.PRE_SLEEP;
    if (this.#isAsleep) this.idleSince ??= performance.now();
    const isOpen = this.#stage === 'open' && !this.#isDraining;
    if (isOpen) this.#node!.forward(piece);
    if (this.#isAsleep) return;
    if (isOpen) this.#grabs++;
    else this.#local.insert(NO_JOB);
  }

  /** Another node would answer a report about a lost job with an error. */
  #report(piece: Piece, isOutcome: boolean): void {
    const handle = firstArgument(piece);
    const hasLease = this.#jobs.get(handle) === true;
    if (hasLease) this.#node!.forward(piece);
    if (!isOutcome || !this.#jobs.delete(handle)) return;
    this.outcomes++;
    this.#isFinishing = true;
    this.#isUnsettled ||= hasLease;
  }
}
