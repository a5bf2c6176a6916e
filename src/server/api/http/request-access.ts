import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Permission } from '../../../cluster/node/contract/permissions.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { PortTerminator } from '../../../shared/tls/types.js';
import type { Authenticator, Caller, Gate } from '../../access/types.js';
import { type Answer, textAnswer } from './answer.js';

export const TLS_REQUIRED: Answer = textAnswer(
  426,
  'this port requires TLS: use https://; only the probes answer in plain text\n',
  { upgrade: 'TLS/1.2, HTTP/1.1', connection: 'upgrade, close' },
);

/** Returns the header `WWW-Authenticate` for a request that is answered with 401. */
export function challenge({ headers }: IncomingMessage): string {
  return `Bearer realm="gearmesh"${headers.authorization === undefined ? '' : ', error="invalid_token"'}`;
}

/** Identifies the callers of HTTP requests and checks their permissions. */
export class RequestAccess {
  readonly #gate: Gate;
  readonly #terminator: PortTerminator;
  readonly #authenticators = new WeakMap<Socket, Authenticator>();

  constructor(gate: Gate, terminator: PortTerminator) {
    this.#gate = gate;
    this.#terminator = terminator;
  }

  /** True for plain text at a port that requires TLS. The credential of such a request must not be examined. */
  lacksTls({ socket }: IncomingMessage): boolean {
    return this.#terminator.requiresTls && !this.#terminator.remoteOf(socket).isEncrypted;
  }

  /** True if the connection must be closed because of too many rejected credentials. */
  isExhausted({ socket }: IncomingMessage): boolean {
    return this.#authenticators.get(socket)?.isExhausted ?? false;
  }

  /** Returns the answer that refuses the request, or null if its caller has the permission. */
  async refusal(request: IncomingMessage, permission: Permission): Promise<Answer | null> {
    if (this.lacksTls(request)) return TLS_REQUIRED;
    try {
      await (await this.caller(request)).admit(permission);
      return null;
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      const body = `${error.message}\n`;
      if (error.code === 'PERMISSION_DENIED') return textAnswer(403, body);
      if (error.code === 'UNAUTHENTICATED') {
        return textAnswer(401, body, { 'www-authenticate': challenge(request) });
      }
      if (!error.retryable) throw error;
      const seconds = Math.max(1, Math.ceil((error.retryAfterMs ?? 0) / 1_000));
      return textAnswer(503, body, { 'retry-after': String(seconds) });
    }
  }

  /** True if the caller has the permission according to the local replica. False for a credential that is not accepted. */
  async may(request: IncomingMessage, permission: Permission): Promise<boolean> {
    if (this.#gate.mode !== 'enforce') return true;
    if (this.lacksTls(request)) return false;
    try {
      return (await this.caller(request)).may(permission);
    } catch (error) {
      if (error instanceof GearmeshError) return false;
      throw error;
    }
  }

  /** Throws or rejects if the credential of the request is not accepted. */
  caller({ socket, headers: { authorization } }: IncomingMessage): Caller | Promise<Caller> {
    let authenticator = this.#authenticators.get(socket);
    if (authenticator === undefined) {
      authenticator = this.#gate.connect('http', this.#terminator.remoteOf(socket));
      this.#authenticators.set(socket, authenticator);
    }
    return authorization === undefined ? authenticator.caller() : authenticator.caller(authorization);
  }
}
