import { X509Certificate } from 'node:crypto';
import { isIP, type LookupFunction, type Socket } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import type { Remote } from '../base/wire/remote.js';
import type { TlsSide } from './certificates.js';
import { explainHandshake, explainVerification } from './explain.js';
import { allowsUsage, hostProblem } from './identity.js';
import { plainRemote } from './plain-port.js';
import { TlsListener, type TlsListenerParts } from './tls-listener.js';
import type { PeerTerminator } from './types.js';
import { verifiedCertificate } from './verify.js';

const CA_SETTING = 'tls-peer-ca';

/** Mutual TLS between nodes. Hosts identify nodes, so `remoteOf` reports no name of a caller. */
export class PeerPort extends TlsListener implements PeerTerminator {
  readonly hasTls = true;
  readonly #certificates = new WeakMap<Socket, X509Certificate>();
  #side: TlsSide;
  /** Number of reloads that removed a CA. */
  #removals = 0;
  #onCaRemoved: () => void = () => {};

  constructor(parts: TlsListenerParts) {
    super(parts);
    this.#side = parts.side;
  }

  remoteOf(socket: Socket): Remote {
    return { ...plainRemote(socket), isEncrypted: this.#certificates.has(socket) };
  }

  connect(host: string, port: number, lookup?: LookupFunction): Socket {
    const removals = this.#removals;
    const socket = connect({
      host,
      port,
      lookup,
      // An IP address is not allowed as a server name (RFC 6066, 3).
      servername: isIP(host) === 0 ? host : undefined,
      secureContext: this.#side.context,
      // Overrides the environment variable NODE_TLS_REJECT_UNAUTHORIZED.
      rejectUnauthorized: true,
      checkServerIdentity: (_name, { raw }) => {
        if (removals !== this.#removals) return new Error('a CA was removed during the handshake');
        const problem = hostProblem(new X509Certificate(raw), host);
        return problem === null ? undefined : new Error(problem);
      },
    });
    return socket.once('connect', () => socket.setNoDelay(true));
  }

  checkHost(socket: Socket, host: string): string | null {
    const certificate = this.#certificates.get(socket);
    if (certificate === undefined) return 'the connection does not use TLS';
    const problem = hostProblem(certificate, host);
    if (problem !== null || allowsUsage(certificate, 'server')) return problem;
    return 'the certificate belongs to a client: nodes need the usages "server auth" and "client auth"';
  }

  explain(error: NodeJS.ErrnoException): string {
    const problem = explainVerification(error.code ?? '', CA_SETTING);
    return problem === null
      ? explainHandshake(error)
      : `this node rejects the certificate of the peer: ${problem}`;
  }

  onCaRemoved(listener: () => void): void {
    this.#onCaRemoved = listener;
  }

  activate(side: TlsSide, isCaRemoved: boolean): void {
    this.#side = side;
    this.replaceCertificates(side.options, isCaRemoved);
    if (!isCaRemoved) return;
    this.#removals += 1;
    this.#onCaRemoved();
  }

  protected admit(socket: TLSSocket): string | null {
    const certificate = verifiedCertificate(socket, CA_SETTING);
    if (certificate === null) return 'the other end sent no certificate, which the peer port requires';
    if (typeof certificate === 'string') return certificate;
    this.#certificates.set(socket, certificate);
    return null;
  }
}
