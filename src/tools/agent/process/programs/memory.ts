import { readdirSync, readFileSync } from 'node:fs';

/** Returns the resident memory of the processes of each session, bytes. A copy leads the session with the id of its process. */
export function memoryBySession(): Map<number, number> {
  const sums = new Map<number, number>();
  for (const pid of readdirSync('/proc').filter((name) => /^\d/.test(name))) {
    try {
      const status = readFileSync(`/proc/${pid}/status`, 'latin1');
      const session = Number(/^NSsid:\s+(\d+)/m.exec(status)?.[1]);
      const kibibytes = Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0);
      sums.set(session, (sums.get(session) ?? 0) + kibibytes * 1_024);
    } catch {
      // The process has ended.
    }
  }
  return sums;
}
