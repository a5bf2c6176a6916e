import type { Remote } from '../../shared/base/wire/remote.js';
import { GuardedCaller } from './caller.js';
import { type Credential, connectionCredential, headerCredential, UNKNOWN_KEY } from './identify.js';
import { Judge } from './judge.js';
import type { GateParts, Origin } from './parts.js';
import { errorOf, NO_STATE, type Refusal, unconfirmed } from './refusals.js';
import type { Authenticator, Caller } from './types.js';

/** Number of rejected credentials in a row that exhausts a connection. */
const REJECTIONS_MAX = 8;

export class ConnectionAuthenticator implements Authenticator, Origin {
  readonly port: Origin['port'];
  readonly remote: Remote;
  readonly #parts: GateParts;
  #withoutHeader: GuardedCaller | null = null;
  /** The last header and its caller. Calls that arrive during the identification share the promise, and so keep their order. */
  #header = '';
  #last: GuardedCaller | Promise<GuardedCaller> | null = null;
  #rejections = 0;

  constructor(parts: GateParts, port: Origin['port'], remote: Remote) {
    this.#parts = parts;
    this.port = port;
    this.remote = remote;
  }

  get isExhausted(): boolean {
    return this.#rejections >= REJECTIONS_MAX;
  }

  caller(authorization: string): Caller | Promise<Caller>;
  caller(authorization?: undefined): Caller;
  caller(authorization?: string): Caller | Promise<Caller> {
    const parts = this.#parts;
    // A header takes precedence over a client certificate, because the certificate may belong to a proxy.
    if (authorization === undefined) {
      this.#withoutHeader ??= new GuardedCaller(new Judge(parts, this, connectionCredential(parts, this)));
      return this.#withoutHeader;
    }
    const last = this.#last;
    if (last !== null && isSameSecret(authorization, this.#header)) {
      if (last instanceof Promise || this.#reuses(last.judge)) return last;
    }
    const credential = headerCredential(parts, authorization);
    const found =
      credential instanceof Promise
        ? credential.then((one) => this.#identify(one))
        : this.#identify(credential);
    this.#header = authorization;
    this.#last = found;
    if (found instanceof Promise) {
      const settle = (caller: GuardedCaller | null): void => {
        if (this.#last === found) this.#last = caller;
      };
      found.then(settle, () => settle(null));
    }
    return found;
  }

  /** Returns true if the last caller also serves the next call. Otherwise its credential must be examined again. */
  #reuses(judge: Judge): boolean {
    const { problem, mode } = judge;
    if (problem === null) this.#accepted(judge);
    return problem === null || mode === 'off' || (mode === 'count' && problem.code === 'UNAUTHENTICATED');
  }

  #identify(credential: Credential): GuardedCaller | Promise<GuardedCaller> {
    const judge = new Judge(this.#parts, this, credential);
    const { problem } = judge;
    const mayBeNew = problem === UNKNOWN_KEY || problem === NO_STATE;
    if (!mayBeNew || judge.mode === 'off') return this.#decide(judge, problem);
    return this.#parts.catchUp.wait().then((isCurrent) => {
      const left = judge.problem;
      return this.#decide(judge, left === UNKNOWN_KEY && !isCurrent ? unconfirmed(left) : left);
    });
  }

  /** Outside the mode `enforce`, a bad credential gives a caller without any permission. */
  #decide(judge: Judge, problem: Refusal | null): GuardedCaller {
    if (problem === null) {
      this.#accepted(judge);
    } else if (judge.mode === 'enforce') {
      if (problem.code === 'UNAUTHENTICATED') this.#rejections += 1;
      judge.record(problem);
      throw errorOf(problem);
    }
    return new GuardedCaller(judge);
  }

  #accepted(judge: Judge): void {
    if (!this.isExhausted) this.#rejections = 0;
    judge.noteUse();
  }
}

/** Compares in constant time, because the last header on the connection of a proxy may belong to another caller. */
function isSameSecret(a: string, b: string): boolean {
  if (a.length !== b.length) return false;
  let difference = 0;
  for (let i = 0; i < a.length; i++) difference |= a.charCodeAt(i) ^ b.charCodeAt(i);
  return difference === 0;
}
