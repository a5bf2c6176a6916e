import { once } from 'node:events';
import { createServer } from 'node:net';

const HOST = '127.0.0.1';

/** Tries to listen on the port. Returns null if that works, otherwise the error message. */
export async function portError(port: number): Promise<string | null> {
  const probe = createServer();
  try {
    probe.listen(port, HOST);
    await once(probe, 'listening');
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
  probe.close();
  await once(probe, 'close');
  return null;
}

/** First port of the range from which Linux assigns ports to outgoing connections. */
const EPHEMERAL_PORTS_FROM = 32_768;

/**
 * Finds a base port for which all ports of a dev cluster are free. Tries `from` first. Each further try is `10 * nodes` ports
 * higher. Returns null if there is none.
 */
export async function freeBasePort(nodes: number, from: number): Promise<number | null> {
  for (let base = from; base + 10 * nodes < EPHEMERAL_PORTS_FROM; base += 10 * nodes) {
    let free = true;
    for (let i = 0; i < nodes && free; i++) {
      for (let offset = 0; offset < 4 && free; offset++) {
        free = (await portError(base + 10 * i + offset)) === null;
      }
    }
    if (free) return base;
  }
  return null;
}
