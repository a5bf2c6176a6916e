import { Client } from '../../../src/sdk/client/index.js';
import { type Places, placed } from '../places.js';

/**
 * This process submits jobs at a constant rate. Its parent sends a `PaceConfig` first. The process replies `ready` once
 * submissions have begun. After the next message it stops, waits for pending submissions, and replies with a `PaceResult`.
 */

/** First message to the process. */
export interface PaceConfig {
  readonly endpoints: readonly string[];
  readonly places: Places;
  /** Functions of the jobs, used in turn. */
  readonly functions: readonly string[];
  readonly payloadBytes: number;
  readonly perSecond: number;
  readonly connections: number;
}

export interface PaceResult {
  /** Number of acknowledged submissions. */
  readonly accepted: number;
  /** Number of submissions that should have been sent at the configured rate. */
  readonly due: number;
  /** Time from the start of the submissions to the message that stopped them. */
  readonly seconds: number;
  /** Time at which each submission was sent, in milliseconds since 1970. */
  readonly at: readonly number[];
  /** Latency of each submission, in milliseconds. */
  readonly waits: readonly number[];
}

const TICK_MS = 1;
/**
 * At most `perSecond * PENDING_SECONDS_MAX` submissions are pending. Further submissions are delayed, and the actual rate then
 * falls below the configured one.
 */
const PENDING_SECONDS_MAX = 1;

process.once('message', (config: PaceConfig) => {
  void pace(config);
});
process.on('disconnect', () => process.exit(0));

async function pace(config: PaceConfig): Promise<void> {
  const { endpoints, places, functions, perSecond } = config;
  const clients = Array.from(
    { length: config.connections },
    (_, i) => new Client(placed(endpoints, i, places)),
  );
  const payload = Buffer.alloc(config.payloadBytes, 'x');
  const at: number[] = [];
  const waits: number[] = [];
  let sent = 0;
  let pending = 0;
  const began = performance.now();
  const submit = async (client: Client, fn: string): Promise<void> => {
    const from = performance.now();
    await client.submit(fn, payload);
    pending--;
    at.push(performance.timeOrigin + from);
    waits.push(performance.now() - from);
  };
  const failed = (error: Error): never => {
    throw error;
  };
  const timer = setInterval(() => {
    const due = Math.floor(((performance.now() - began) / 1_000) * perSecond);
    // All submissions of one tick use the same client, so that the SDK sends them as a batch, as it would for a real caller.
    const client = clients[sent % clients.length]!;
    while (sent < due && pending < perSecond * PENDING_SECONDS_MAX) {
      sent++;
      pending++;
      submit(client, functions[sent % functions.length]!).catch(failed);
    }
  }, TICK_MS);
  process.send?.('ready');
  process.once('message', () => {
    clearInterval(timer);
    const seconds = (performance.now() - began) / 1_000;
    void Promise.all(clients.map((client) => client.close())).then(() => {
      if (pending !== 0) throw new Error(`${pending} of ${sent} submissions got no reply`);
      const result: PaceResult = {
        accepted: waits.length,
        due: Math.floor(seconds * perSecond),
        seconds,
        at,
        waits,
      };
      process.send?.(result, () => process.exit(0));
    });
  });
}
