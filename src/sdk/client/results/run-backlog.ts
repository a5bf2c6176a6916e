import { type JobEvent, JobEventKind } from '../../../../proto/gen/gearmesh/v1/job.js';

/** Size of the waiting events above which data and progress are dropped, bytes. `EventReader` reports dropped data as a gap. */
const BYTES_MAX = 2 << 20;
/** Estimated sizes of an event and of a chunk without their content, bytes. */
const EVENT_BYTES = 64;
const CHUNK_BYTES = 4;

/** Holds back the events of one job while its reader is slow. A shared stream cannot be paused for one of its jobs. */
export class EventBacklog {
  readonly #handle: (event: JobEvent) => void;
  readonly #events: JobEvent[] = [];
  #bytes = 0;
  #isPaused = false;

  constructor(handle: (event: JobEvent) => void) {
    this.#handle = handle;
  }

  push(event: JobEvent): void {
    const isDispensable = event.kind === JobEventKind.DATA || event.kind === JobEventKind.PROGRESS;
    if (!this.#isPaused) this.#handle(event);
    else if (!isDispensable || this.#bytes < BYTES_MAX) {
      this.#events.push(event);
      this.#bytes += sizeOf(event);
    }
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    let count = 0;
    while (count < this.#events.length && !this.#isPaused) {
      const event = this.#events[count++]!;
      this.#bytes -= sizeOf(event);
      this.#handle(event);
    }
    this.#events.splice(0, count);
  }

  /** Passes all events on, because the events of another stream will follow. */
  flush(): void {
    for (const event of this.#events.splice(0)) this.#handle(event);
    this.#bytes = 0;
  }
}

function sizeOf({ data, progress }: JobEvent): number {
  let bytes = EVENT_BYTES + (progress?.message.length ?? 0);
  for (const chunk of data) bytes += CHUNK_BYTES + chunk.length;
  return bytes;
}
