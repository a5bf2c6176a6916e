import dns, { type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { Clock } from '../../shared/base/time/clock.js';

/** Time for which a connection waits for a look-up although the previous addresses are known, milliseconds. */
const PATIENCE_MS = 100;

interface Host {
  /** Result of the latest look-up that got an answer. */
  addresses: readonly LookupAddress[];
  /** Null unless a look-up runs. Never rejects. */
  running: Promise<Error | null> | null;
}

/**
 * One dead name server adds seconds to each look-up, and a node needs several connections to reach a peer. So look-ups of a host
 * are shared, and the previous addresses are used while the name server is slow or unavailable.
 */
export class Names {
  readonly #clock: Clock;
  readonly #hosts = new Map<string, Host>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with the option `lookup` for connections to the host, which answers at once. It also reports a failed look-up. */
  async resolve(name: string): Promise<LookupFunction | undefined> {
    if (isIP(name) !== 0) return undefined;
    const host = this.#hosts.get(name) ?? { addresses: [], running: null };
    this.#hosts.set(name, host);
    host.running ??= this.#refresh(name, host);
    const error = await new Promise<Error | null>((resolve) => {
      const timer = host.addresses.length > 0 ? this.#clock.setTimer(PATIENCE_MS, () => resolve(null)) : null;
      void host.running!.then(resolve).then(() => timer?.cancel());
    });
    const addresses = [...host.addresses];
    return (_, options, done) =>
      process.nextTick(() => {
        if (addresses.length === 0) done(error, []);
        else if (options.all) done(null, addresses);
        else done(null, addresses[0]!.address, addresses[0]!.family);
      });
  }

  async #refresh(name: string, host: Host): Promise<Error | null> {
    try {
      host.addresses = await dns.promises.lookup(name, { all: true, hints: dns.ADDRCONFIG });
      return null;
    } catch (error) {
      // The address of a deleted pod may be given to another one.
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') host.addresses = [];
      return error as Error;
    } finally {
      host.running = null;
    }
  }
}
