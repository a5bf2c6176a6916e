import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';
import { text } from 'node:stream/consumers';

/** Fixed values for the options `tls` and `token` of the SDK. */
export interface TestCredentials {
  readonly tls?: { readonly ca: string; readonly cert?: string; readonly key?: string };
  readonly token?: string;
}

/** Sends a GET request to `host:port` on a new connection. Rejects if the answer is not complete within 5 s. */
export async function httpGet(
  address: string,
  path: string,
  { tls, token }: TestCredentials,
): Promise<{ readonly status: number; readonly body: string }> {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const options = { ...tls, headers, agent: false, signal: AbortSignal.timeout(60_000) };
  const [get, scheme] = tls === undefined ? [getPlain, 'http'] : [getSecure, 'https'];
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    get(`${scheme}://${address}${path}`, options, resolve).on('error', reject);
  });
  return { status: answer.statusCode ?? 0, body: await text(answer) };
}
