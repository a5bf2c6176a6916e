import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Clock, Timer } from '../base/time/clock.js';
import type { Remote } from '../base/wire/remote.js';
import type { TlsSide } from './certificates.js';
import { callerName, expiryOf, fingerprintOf, leadsToCa, NAME_BYTES_MAX } from './identity.js';
import { plainRemote } from './plain-port.js';
import { TlsListener, type TlsListenerParts } from './tls-listener.js';
import type { PortTerminator } from './types.js';
import { verifiedCertificate } from './verify.js';

/** Period over which the clients of a removed CA are disconnected, so that they do not reconnect at once, milliseconds. */
const DISCONNECT_MS = 10_000;
const NO_NAME = `the certificate has no usable name: expected a URI, DNS name, e-mail address or single common name of at most ${NAME_BYTES_MAX} bytes, without control characters`;

interface Identified {
  readonly certificate: X509Certificate;
  /** Set while the check after the removal of a CA is due. */
  timer: Timer | null;
}

/** A port for clients, with TLS. A certificate is optional, because a client can also send a token. */
export class ClientPort extends TlsListener implements PortTerminator {
  readonly #clock: Clock;
  readonly #remotes = new WeakMap<Socket, Remote>();
  /** Open connections with an accepted certificate. */
  readonly #identified = new Map<Socket, Identified>();
  #side: TlsSide;

  constructor(parts: TlsListenerParts) {
    super(parts);
    this.#clock = parts.clock;
    this.#side = parts.side;
  }

  remoteOf(socket: Socket): Remote {
    return this.#remotes.get(socket) ?? plainRemote(socket);
  }

  /** After the removal of a CA, a connection stays open only if the remaining CAs alone confirm its certificate. */
  activate(side: TlsSide, isCaRemoved: boolean): void {
    this.#side = side;
    this.replaceCertificates(side.options, isCaRemoved);
    if (!isCaRemoved) return;
    [...this.#identified].forEach(([socket, client], index, all) => {
      client.timer ??= this.#clock.setTimer(Math.floor((DISCONNECT_MS * index) / all.length), () => {
        client.timer = null;
        if (!leadsToCa(client.certificate, this.#side.trusted?.certificates ?? [])) socket.destroy();
      });
    });
  }

  protected admit(socket: TLSSocket, address: string): null {
    this.#remotes.set(socket, { address, isEncrypted: true, ...this.#identify(socket) });
    return null;
  }

  #identify(socket: TLSSocket): Pick<Remote, 'certificate' | 'certificateProblem'> {
    const certificate = verifiedCertificate(socket, 'tls-client-ca');
    if (certificate === null) return { certificate: null };
    if (typeof certificate === 'string') return { certificate: null, certificateProblem: certificate };
    const name = callerName(certificate);
    if (name === null) return { certificate: null, certificateProblem: NO_NAME };
    const client: Identified = { certificate, timer: null };
    this.#identified.set(socket, client);
    socket.once('close', () => {
      client.timer?.cancel();
      this.#identified.delete(socket);
    });
    return {
      certificate: { name, fingerprint: fingerprintOf(certificate), expiresWall: expiryOf(certificate) },
    };
  }
}
