/**
 * Longest delay of a timer, milliseconds: 24.8 days. Node.js replaces delays above 2^31 - 1 ms by 1 ms. gRPC rounds
 * deadlines up to whole seconds, and servers based on grpc-js end a call at once if the result exceeds 2^31 ms. This
 * value avoids both.
 */
const TIMER_MS_MAX = 2_147_483_000;

/** Limits a delay to the longest one that timers and deadlines support. */
export function timerMs(ms: number): number {
  return Math.min(ms, TIMER_MS_MAX);
}
