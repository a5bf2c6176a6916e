/** Text that may wait for a slow reader of the log. Further lines are dropped. */
const WAITING_CHARS_MAX = 1 << 20;
let dropped = 0;

/** Writes one line to standard error. Control characters become spaces, so that the text of a job cannot forge a line. */
export function log(text: string): void {
  if (process.stderr.writableLength > WAITING_CHARS_MAX) {
    dropped++;
    return;
  }
  if (dropped > 0) process.stderr.write(`warning: the log was read too slowly; lines left out: ${dropped}\n`);
  dropped = 0;
  process.stderr.write(`${text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, ' ')}\n`);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
