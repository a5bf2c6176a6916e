import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
} from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import type { TlsOptions } from '../../../shared/model/security-options.js';
import { hostsOf } from './addresses.js';

/** Arguments for a channel of grpc-js. */
export interface Transport {
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
}

const FIELDS = ['ca', 'cert', 'key', 'serverName'] as const;
type Texts = Readonly<Partial<Record<(typeof FIELDS)[number], string>>>;

/**
 * Server name (SNI) for an IP address. grpc-js always sends a name, by default the host. TLS does not permit an IP address there:
 * Node.js 20 prints a warning, and Node.js 26 throws. The certificate is never checked against this name.
 */
const NO_NAME = 'ip-address.invalid';

/** Checked certificates for connections. */
export class TlsSettings {
  readonly #texts: Texts;
  readonly #context: SecureContext;

  private constructor(texts: Texts) {
    const { ca, cert, key } = texts;
    this.#texts = texts;
    // `createSecureContext` ignores CAs that it cannot parse.
    if (ca !== undefined) parsed('tls.ca: not a certificate', () => new X509Certificate(ca));
    this.#context = parsed('tls.cert, tls.key: expected a certificate and its unencrypted key', () =>
      // An intermediate CA in `ca` needs no root, which would make its sibling CAs trusted too.
      createSecureContext({ ca, cert, key, allowPartialTrustChain: ca !== undefined }),
    );
  }

  /** Returns `previous` if it has the same content. Throws TypeError for invalid options. */
  static of(options: TlsOptions, previous: TlsSettings | null = null): TlsSettings {
    const texts = textsOf(options);
    const isSame = previous !== null && FIELDS.every((field) => previous.#texts[field] === texts[field]);
    return isSame ? previous : new TlsSettings(texts);
  }

  /** Returns the options for a TLS socket that verifies the certificate of `host`. */
  socketOptions(host: string): ConnectionOptions {
    return {
      secureContext: this.#context,
      checkServerIdentity: (_sent, certificate) => hostError(host, certificate),
    };
  }

  /** Returns the arguments for a channel that verifies the certificate of `endpoint`. */
  transport(endpoint: string, options: ChannelOptions): Transport {
    const host = this.#texts.serverName ?? options['grpc.ssl_target_name_override'] ?? hostsOf(endpoint)[0]!;
    return {
      credentials: credentials.createFromSecureContext(this.#context, {
        checkServerIdentity: (_sent, certificate) => hostError(host, certificate),
      }),
      options: { ...options, 'grpc.ssl_target_name_override': isIP(host) === 0 ? host : NO_NAME },
    };
  }
}

/** The common name does not count, because the name of a client may equal the host of a node. */
function hostError(host: string, certificate: PeerCertificate): Error | undefined {
  const isValid =
    isIP(host) === 0
      ? checkServerIdentity(host, { ...certificate, subject: {} } as PeerCertificate) === undefined
      : new X509Certificate(certificate.raw).checkIP(host.replace(/%.*/, '')) !== undefined;
  if (isValid) return undefined;
  return new Error(`${host} is not among its hosts: ${certificate.subjectaltname ?? 'none'}`);
}

function textsOf(options: TlsOptions): Texts {
  if (typeof options !== 'object' || options === null || options instanceof Promise) {
    throw new TypeError(
      'tls: expected true, an object such as { ca }, or a function that returns such an object',
    );
  }
  const unknown = Object.keys(options).find((name) => !FIELDS.some((field) => field === name));
  if (unknown !== undefined)
    throw new TypeError(`tls.${unknown}: unknown option; expected ${FIELDS.join(', ')}`);
  const { ca, cert, key, serverName } = options;
  if ((cert === undefined) !== (key === undefined))
    throw new TypeError('tls.cert, tls.key: set both or neither');
  if (serverName !== undefined && !isHost(serverName)) {
    throw new TypeError('tls.serverName: expected a host name or an IP address, without a port');
  }
  return { ca: pemOf('ca', ca), cert: pemOf('cert', cert), key: pemOf('key', key), serverName };
}

function isHost(value: unknown): boolean {
  return typeof value === 'string' && (isIP(value) !== 0 || /^[\w.-]+$/.test(value));
}

function pemOf(field: string, value: unknown): string | undefined {
  if (value === undefined) return undefined;
  const text = value instanceof Uint8Array ? Buffer.from(value).toString('latin1') : value;
  // PEM is ASCII. Dropping all other characters removes byte-order marks and the zero bytes of UTF-16.
  const pem = typeof text === 'string' ? text.replace(/[^ -~\n]/g, '') : '';
  if (pem.includes('-----BEGIN ')) return pem;
  throw new TypeError(`tls.${field}: expected the content of a PEM file as text or bytes, not its path`);
}

function parsed<T>(problem: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw new TypeError(`${problem} (${(error as Error).message})`, { cause: error });
  }
}
