import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Guarantees, History, HistoryEvent } from '../checker/index.js';

/** Writes a history as JSON lines: first the guarantees, under the key `promises`, then the events. */
export async function writeHistory(file: string, { guarantees, events }: History): Promise<void> {
  const out = createWriteStream(file);
  out.write(`${JSON.stringify({ promises: guarantees })}\n`);
  for (const event of events) {
    if (!out.write(`${JSON.stringify(event)}\n`)) await once(out, 'drain');
  }
  out.end();
  await once(out, 'finish');
}

/** Reads a history file. Throws if the file cannot be read or has another format. */
export async function readHistory(file: string): Promise<History> {
  let guarantees: Guarantees | null = null;
  const events: HistoryEvent[] = [];
  for await (const line of createInterface({ input: createReadStream(file), crlfDelay: Infinity })) {
    if (line === '') continue;
    const parsed: unknown = JSON.parse(line);
    if (guarantees === null) guarantees = (parsed as { promises?: Guarantees }).promises ?? fail(file);
    else events.push(parsed as HistoryEvent);
  }
  return { guarantees: guarantees ?? fail(file), events };
}

function fail(file: string): never {
  throw new Error(`${file} is not a history file: its first line must contain the guarantees ("promises")`);
}
