import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';

type Algorithm = 'ES256' | 'RS256' | 'EdDSA';

interface IssuerOptions {
  /** Certificate for 127.0.0.1 and its key (PEM). Without them, the issuer serves plain HTTP. */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Time for the claims. Default: the clock of the machine. */
  readonly wallMs?: () => number;
}

const KEY_PAIRS: Record<Algorithm, () => { publicKey: KeyObject; privateKey: KeyObject }> = {
  ES256: () => generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  RS256: () => generateKeyPairSync('rsa', { modulusLength: 2048 }),
  EdDSA: () => generateKeyPairSync('ed25519'),
};

/** OpenID Connect issuer on loopback. It signs with `node:crypto`, independently of the library that verifies. */
export class MockIssuer {
  readonly audience = 'gearmesh';
  readonly requests: { readonly path: string; readonly authorization: string | undefined }[] = [];
  /** The key set at `/keys`, oldest key first. */
  readonly jwks: { keys: object[] } = { keys: [] };
  /** Replaces fields of the discovery document. */
  discovery: object = {};
  /** If set, answers all requests in place of the issuer. */
  respond: ((response: ServerResponse) => void) | null = null;
  /** Value for `--oidc-issuer`. */
  url = '';
  readonly #server: Server;
  readonly #wallMs: () => number;
  readonly #signers: { readonly alg: Algorithm; readonly kid: string; readonly key: KeyObject }[] = [];

  private constructor({ tls, wallMs = Date.now }: IssuerOptions) {
    this.#wallMs = wallMs;
    this.#server = tls === undefined ? createServer() : createTlsServer({ cert: tls.cert, key: tls.key });
    this.#server.on('request', (request, response) => this.#answer(request, response));
    this.addKey();
  }

  static async start(options: IssuerOptions = {}): Promise<MockIssuer> {
    const issuer = new MockIssuer(options);
    await once(issuer.#server.listen(0, '127.0.0.1'), 'listening');
    const { port } = issuer.#server.address() as AddressInfo;
    issuer.url = `${options.tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`;
    return issuer;
  }

  /** Publishes a new key, which signs all further tokens. */
  addKey(alg: Algorithm = 'ES256'): void {
    const { publicKey, privateKey } = KEY_PAIRS[alg]();
    const kid = `key-${this.#signers.length + 1}`;
    this.#signers.push({ alg, kid, key: privateKey });
    this.jwks.keys.push({ ...publicKey.export({ format: 'jwk' }), alg, kid, use: 'sig' });
  }

  /** Returns a token for the subject `alice` that is valid for an hour. The arguments replace fields; `undefined` removes one. */
  token(claims: object = {}, header: object = {}): string {
    const { alg, kid, key } = this.#signers.at(-1)!;
    const exp = Math.floor(this.#wallMs() / 1_000) + 3_600;
    const signed = [
      { alg, kid, ...header },
      { iss: this.url, aud: this.audience, sub: 'alice', exp, ...claims },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const signature = sign(alg === 'EdDSA' ? null : 'sha256', Buffer.from(signed), {
      key,
      dsaEncoding: 'ieee-p1363',
    });
    return `${signed}.${signature.toString('base64url')}`;
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      this.#server.closeAllConnections();
    });
  }

  #answer({ url: path = '', headers }: IncomingMessage, response: ServerResponse): void {
    this.requests.push({ path, authorization: headers.authorization });
    const documents: Record<string, object> = {
      '/.well-known/openid-configuration': {
        issuer: this.url,
        jwks_uri: `${this.url}/keys`,
        ...this.discovery,
      },
      '/keys': this.jwks,
    };
    if (this.respond !== null) this.respond(response);
    else if (path in documents)
      response.setHeader('content-type', 'application/json').end(JSON.stringify(documents[path]));
    else response.writeHead(404).end();
  }
}
