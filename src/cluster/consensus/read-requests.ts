interface PendingRequest {
  /** Beginning of the id of each of its messages. */
  readonly prefix: string;
  readonly contexts: readonly string[];
  /** Leader to which the request was last sent, its term, and the ticks since then. */
  leader: string;
  term: number;
  ticks: number;
}

export interface ReadResponse {
  readonly context: string;
  readonly index: number;
}

/**
 * Linearizable reads with ReadIndex (Raft dissertation, section 6.4). At most one request to the leader is outstanding.
 * Reads that arrive meanwhile wait for the next request, because a response is valid only for reads that began before its
 * request was sent. A request is repeated if the message or the leader was lost, and the response to any of its messages counts.
 *
 * Rule: unique read contexts. Each message has its own id, so that no late answer confirms a newer read: see `RaftLibrary.requestRead`.
 */
export class ReadRequests {
  readonly #nonce: string;
  readonly #retryTicks: number;
  #waiting: string[] = [];
  #request: PendingRequest | null = null;
  #responses: ReadResponse[] = [];
  #requestCount = 0;
  #messageCount = 0;

  /** `nonce` identifies this start of the node, so that a late response to a request from before a restart is ignored. */
  constructor(nonce: string, retryTicks: number) {
    this.#nonce = nonce;
    this.#retryTicks = retryTicks;
  }

  add(context: string): void {
    this.#waiting.push(context);
  }

  tick(): void {
    if (this.#request !== null) this.#request.ticks++;
  }

  /**
   * Returns the id of the request to send to `leader` now, or null. An unanswered request is repeated after `retryTicks`, unless
   * `isInHeartbeats`: the library sends the request of a leader to the other voters with every heartbeat.
   */
  nextRequest(leader: string, term: number, isInHeartbeats: boolean): string | null {
    const request = this.#request;
    if (request === null) {
      if (this.#waiting.length === 0) return null;
      this.#request = {
        prefix: `${this.#nonce}:${++this.#requestCount}:`,
        contexts: this.#waiting,
        leader,
        term,
        ticks: 0,
      };
      this.#waiting = [];
      return this.#nextId(this.#request);
    }
    const same = request.leader === leader && request.term === term;
    if (same && (isInHeartbeats || request.ticks < this.#retryTicks)) return null;
    request.leader = leader;
    request.term = term;
    request.ticks = 0;
    return this.#nextId(request);
  }

  #nextId({ prefix }: PendingRequest): string {
    return `${prefix}${++this.#messageCount}`;
  }

  resolve(id: string, index: number): void {
    const request = this.#request;
    if (request === null || !id.startsWith(request.prefix)) return;
    this.#request = null;
    for (const context of request.contexts) this.#responses.push({ context, index });
  }

  take(): readonly ReadResponse[] {
    const responses = this.#responses;
    if (responses.length > 0) this.#responses = [];
    return responses;
  }

  /** True if a request may be due. */
  get pending(): boolean {
    return this.#request !== null || this.#waiting.length > 0;
  }
}
