import { get as getHttp } from 'node:http';
import { get as getHttps } from 'node:https';
import type { Clock } from '../../base/clock.js';
import { decodeText } from '../../base/decode-text.js';

const BYTES_MAX = 1024 * 1024;
/** Time for the whole request, including the body of the response. */
const TIMEOUT_MS = 5_000;

interface DownloadOptions {
  /** Trusted CAs (PEM); undefined: those of Node.js. */
  readonly ca: string | undefined;
  readonly token: string | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Returns the body of a response with status 200, and rejects otherwise. Follows no redirect, because it could lead anywhere. */
export function download(url: URL, { ca, token, clock, signal }: DownloadOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    const headers = {
      accept: 'application/json, application/jwk-set+json',
      'user-agent': 'gearmesh',
      ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
    };
    const get = url.protocol === 'https:' ? getHttps : getHttp;
    const request = get(url, { agent: false, headers, ca, rejectUnauthorized: true, signal });
    const fail = (problem: string): void => {
      timer.cancel();
      reject(new Error(problem));
      request.destroy();
    };
    const timer = clock.setTimer(TIMEOUT_MS, () => fail(`no complete response within ${TIMEOUT_MS} ms`));
    request.on('error', ({ code = '', message }: NodeJS.ErrnoException) =>
      fail(
        /SELF_SIGNED|^UNABLE_TO_/.test(code)
          ? `its CA is not trusted (${code}); set oidc-ca`
          : message || code,
      ),
    );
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
      response.on('end', () => {
        timer.cancel();
        resolve(decodeText(Buffer.concat(chunks)));
      });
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
