import { get } from 'node:http';
import { ALIVE_PATH, type PeerContext } from './context.js';
import { codeOf, connectTls, reasonOf } from './outgoing.js';
import type { PeerAddress } from './types.js';

type AliveResult = 'alive' | 'refused' | 'timeout' | 'closed';

/** A node that requires TLS answers a request in plain text with status 426. */
const ALIVE_STATUS: ReadonlySet<number> = new Set([200, 426]);

/**
 * Checks if the process behind a peer's listener responds. Closes the connection afterwards. With TLS, any answer to the
 * handshake counts, so the result takes no more round trips than in plain text and does not depend on certificates.
 * `onError` gets the error of a failed connection. The time limit begins after the look-up of the host.
 */
export async function checkAlive(
  { terminator, clock, names }: PeerContext,
  address: PeerAddress,
  timeoutMs: number,
  onError: (error: Error) => void = () => {},
): Promise<AliveResult> {
  const lookup = await names.resolve(address.host);
  return new Promise((resolve) => {
    const request = get({
      host: address.host,
      port: address.port,
      lookup,
      path: ALIVE_PATH,
      headers: { connection: 'close' },
      ...(terminator.hasTls
        ? { createConnection: () => connectTls(terminator, address, lookup, () => resolve('alive')) }
        : { agent: false }),
    });
    const finish = (result: AliveResult) => {
      timer.cancel();
      resolve(result);
      request.destroy();
    };
    const timer = clock.setTimer(timeoutMs, () => finish('timeout'));
    request.on('response', (response) =>
      finish(ALIVE_STATUS.has(response.statusCode ?? 0) ? 'alive' : 'closed'),
    );
    request.on('error', (error) => {
      onError(error);
      finish(reasonOf(error) === 'refused' ? 'refused' : 'closed');
    });
  });
}

/** As `checkAlive`. Returns null if the process responds, and otherwise the reason, for people. */
export async function portProblem(
  context: PeerContext,
  address: PeerAddress,
  timeoutMs: number,
): Promise<string | null> {
  let code = '';
  const result = await checkAlive(context, address, timeoutMs, (error) => {
    code = codeOf(error);
  });
  if (result === 'alive') return null;
  if (result === 'timeout') return `no response within ${timeoutMs} ms`;
  if (result === 'refused') return 'connection refused';
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return 'the host name does not resolve';
  return code === '' ? 'the port is not the peer port of a node' : `the connection failed (${code})`;
}
