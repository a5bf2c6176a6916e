import dns from 'node:dns';
import { isIP, isIPv6, type Socket } from 'node:net';
import { hostsOf } from './addresses.js';
import { PATIENCE_MS } from './monitor.js';

/**
 * grpc-js looks a name up for each new channel, and one dead name server adds seconds to each look-up. This class remembers the address
 * of an endpoint whose look-up was slow, so that later connections need not wait.
 */
export class SlowName {
  readonly #host: string;
  /** `IP:port` of the latest connection; null if its look-up was quick, or if the address may be outdated. */
  #target: string | null = null;
  #ip = '';
  #isChecking = false;

  constructor(endpoint: string) {
    this.#host = hostsOf(endpoint)[0]!;
  }

  /** Reports a new connection, and the time for which it has waited for its look-up. */
  connected({ remoteAddress: ip, remotePort: port }: Socket, lookUpMs: number): void {
    if (ip === undefined || lookUpMs < PATIENCE_MS || isIP(this.#host) !== 0) return;
    this.#ip = ip;
    this.#target = isIPv6(ip) ? `[${ip}]:${port}` : `${ip}:${port}`;
  }

  /** Returns the remembered address, if there is one. A look-up in the background forgets it if the name has moved. */
  take(): string | null {
    if (this.#target !== null && !this.#isChecking) void this.#check();
    return this.#target;
  }

  async #check(): Promise<void> {
    this.#isChecking = true;
    const began = performance.now();
    const isValid = await dns.promises.lookup(this.#host, { all: true }).then(
      // Only the name itself leads to the other nodes behind it, so it is used again as soon as it is quick.
      (all) => all.some(({ address }) => address === this.#ip) && performance.now() - began >= PATIENCE_MS,
      (error: NodeJS.ErrnoException) => error.code !== 'ENOTFOUND',
    );
    if (!isValid) this.#target = null;
    this.#isChecking = false;
  }

  /** The remembered address has failed. The name may have other addresses. */
  forget(): void {
    this.#target = null;
  }
}
