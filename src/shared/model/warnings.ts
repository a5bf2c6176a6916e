/** Number of different warnings after which no more are emitted. Bounds the memory if the names come from data. */
const WARNINGS_MAX = 1_000;
const warned = new Set<string>();

/** Emits a process warning, unless one with the same key was emitted before. */
export function warnOnce(message: string, code: string, key = message): void {
  if (warned.has(key) || warned.size >= WARNINGS_MAX) return;
  warned.add(key);
  process.emitWarning(message, { type: 'GearmeshWarning', code });
}
