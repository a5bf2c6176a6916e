import { onTestFinished, vi } from 'vitest';
import type { Timer } from '../../../../../src/shared/base/time/clock.js';
import { TestCertificates } from '../../../../support/certificates.js';
import { type LogLine, logTo } from '../../../../support/log.js';
import { ManualClock } from '../../api/grpc/manual-clock.js';

export function until(condition: () => boolean): Promise<boolean> {
  return vi.waitUntil(condition, { timeout: 30_000, interval: 2 });
}

/** Records the delay of each timer. A periodic task has ended when it sets its next timer. */
class RecordingClock extends ManualClock {
  readonly delays: number[] = [];

  override setTimer(delayMs: number, fn: () => void): Timer {
    this.delays.push(delayMs);
    return super.setTimer(delayMs, fn);
  }

  /** Advances the time by `ms`, and waits for a new timer with the delay `nextMs`. */
  async run(ms: number, nextMs: number): Promise<void> {
    const from = this.delays.length;
    this.advance(ms);
    await until(() => this.delays.includes(nextMs, from));
  }
}

/** Clock, log and folder of one test. */
export class Surroundings {
  readonly clock = new RecordingClock();
  readonly lines: LogLine[] = [];
  readonly log = logTo((line) => this.lines.push(line));
  readonly files = new TestCertificates();

  constructor() {
    onTestFinished(() => this.files.remove());
  }

  get warnings(): string[] {
    return this.lines.filter((line) => line.level === 'warn').map((line) => line.message);
  }
}
