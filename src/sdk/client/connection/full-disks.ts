import type { GearmeshError } from '../../../shared/model/errors.js';

/** Name of the limit in errors of a node whose disk is full. */
const DISK_LIMIT = 'disk-reserve-bytes';

export function isDiskFull(error: GearmeshError): boolean {
  return error.reason === 'LIMIT_REACHED' && error.metadata.limit === DISK_LIMIT;
}

/**
 * Endpoints that rejected a call because their disk is full. Each endpoint is tried once, because another node may
 * have space. If none has, the call fails without waiting.
 */
export class FullDisks {
  readonly #endpoints: number;
  #refused: Set<number> | null = null;

  /** @param endpoints number of endpoints in the pool */
  constructor(endpoints: number) {
    this.#endpoints = endpoints;
  }

  /** Records an error. Returns true if it reports a full disk and another endpoint has not been tried yet. */
  mayFitElsewhere(error: GearmeshError, endpoint: number): boolean {
    if (!isDiskFull(error)) return false;
    this.#refused ??= new Set();
    if (this.#refused.has(endpoint)) return false;
    this.#refused.add(endpoint);
    return this.#refused.size < this.#endpoints;
  }

  /** Forgets all endpoints, so that the next error starts a new round. */
  reset(): void {
    this.#refused = null;
  }
}
