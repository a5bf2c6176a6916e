import { type ClientRequest, get as getHttp } from 'node:http';
import { get as getHttps } from 'node:https';
import type { Clock } from '../../../shared/base/time/clock.js';
import { decodeText } from '../../../shared/common/decode-text.js';
import { proxyFor, tunnelAgent } from './egress-proxy.js';
import type { Environment } from './oidc-options.js';

const BYTES_MAX = 1024 * 1024;
/** Time for the whole request, including the body of the response. */
const TIMEOUT_MS = 5_000;

interface DownloadOptions {
  /** Trusted CAs (PEM); undefined: those of Node.js. */
  readonly ca: string | undefined;
  readonly token: string | undefined;
  readonly environment: Environment;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Returns the body of a response with status 200, and rejects otherwise. Follows no redirect, because it could lead anywhere.
 * If the way through a proxy fails, tries the direct one: `no_proxy` often lacks the hosts of the local network.
 */
export async function download(url: URL, options: DownloadOptions): Promise<string> {
  const proxy = proxyFor(url, options.environment);
  if (proxy === '') return attempt(url, '', options);
  return attempt(url, proxy, options).catch((first: Error) =>
    attempt(url, '', options).catch((second: Error) => {
      throw new Error(`through the proxy in https_proxy: ${first.message}; without it: ${second.message}`);
    }),
  );
}

/** `proxy` '': a direct connection. */
async function attempt(url: URL, proxy: string, options: DownloadOptions): Promise<string> {
  const { ca, token, clock } = options;
  options.signal.throwIfAborted();
  // Its abort closes the connection.
  const ended = new AbortController();
  const { signal } = ended;
  const end = (): void => ended.abort();
  options.signal.addEventListener('abort', end);
  const timer = clock.setTimer(TIMEOUT_MS, end);
  /** Status with which the proxy has answered CONNECT. */
  let tunnel: number | undefined;
  try {
    const headers = {
      accept: 'application/json, application/jwk-set+json',
      'user-agent': 'gearmesh',
      ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
    };
    const agent = proxy !== '' && (await tunnelAgent(proxy, signal));
    const tls = { ca, allowPartialTrustChain: ca !== undefined, rejectUnauthorized: true };
    const request = (url.protocol === 'https:' ? getHttps : getHttp)(url, { headers, signal, agent, ...tls });
    request.on('proxyConnect', (answer: { statusCode: number }) => {
      // Any 2xx opens the tunnel (RFC 9110, 9.3.6), but the library accepts only 200.
      if (answer.statusCode > 200 && answer.statusCode < 300) answer.statusCode = 200;
      tunnel = answer.statusCode;
    });
    return decodeText(await bodyOf(request), 'the response');
  } catch (error) {
    if (Number.isNaN(tunnel)) throw new Error('the proxy did not answer CONNECT with HTTP');
    if ((tunnel ?? 200) !== 200) throw new Error(`the proxy answered CONNECT with status ${tunnel}`);
    if (signal.aborted) throw new Error(`no complete response within ${TIMEOUT_MS} ms`);
    const { code = '', message } = error as NodeJS.ErrnoException;
    if (!/SELF_SIGNED|^UNABLE_TO_/.test(code)) throw new Error(message || code);
    const setting = proxy !== '' && tunnel === undefined ? 'NODE_EXTRA_CA_CERTS' : 'oidc-ca';
    throw new Error(`its CA is not trusted (${code}); set ${setting}`);
  } finally {
    timer.cancel();
    options.signal.removeEventListener('abort', end);
    end();
  }
}

function bodyOf(request: ClientRequest): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const fail = (problem: string): void => reject(new Error(problem));
    request.on('error', reject);
    request.on('response', (response) => {
      response.on('error', () => fail('the connection ended before the response was complete'));
      if (response.statusCode !== 200) {
        fail(statusProblem(response.statusCode ?? 0));
        return;
      }
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > BYTES_MAX) fail(`the response has more than ${BYTES_MAX} bytes`);
        else chunks.push(chunk);
      });
      response.on('end', () => resolve(Buffer.concat(chunks)));
    });
  });
}

function statusProblem(status: number): string {
  if (status >= 300 && status < 400) {
    return `status ${status}; redirects are not followed, so set oidc-jwks to the final URL of the keys`;
  }
  if (status === 401 || status === 403) {
    return `status ${status}; check oidc-token-file, which is sent only to the server in oidc-jwks, or else in oidc-issuer`;
  }
  return `status ${status}`;
}
