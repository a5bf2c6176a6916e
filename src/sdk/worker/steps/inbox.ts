import { StepError, type WaitResult } from './types.js';

interface Receiver {
  readonly messages: readonly string[];
  /** Number of steps that had continued the handler when it last awaited this one. */
  since: number;
  /** True if the handler has gone on to a further step without this one, as after a race. */
  isBypassed: boolean;
}

/**
 * Notices a `receive` whose message the handler does not read.
 *
 * Example: a `receive` loses `Promise.race` against a sleep. It stays open and takes the next message, which a later `receive` then lacks.
 *
 * A promise does not show that it has lost. So a `receive` counts as *bypassed* once the handler has gone on to a further step without
 * it. A new `receive` for the same messages is then an error, until the handler awaits the old one or reads a field of its result.
 */
export class Inbox {
  /** By the name of the step, until the handler has its message. */
  readonly #open = new Map<string, Receiver>();

  get unread(): Iterable<string> {
    return this.#open.keys();
  }

  /** Call it for each step; only a `receive` has `messages`. Returns an error if the step could skip a message. */
  begin(
    name: string,
    messages: readonly string[] | undefined,
    turns: number,
    isInRace: boolean,
  ): StepError | null {
    for (const [earlier, receiver] of this.#open) {
      receiver.isBypassed ||= receiver.since < turns;
      if (receiver.isBypassed && messages?.some((one) => receiver.messages.includes(one)))
        return new StepError(
          name,
          'INVALID_STEP',
          `the step "${earlier}" takes these messages first: await that step, or use its timeout instead of a race`,
        );
    }
    if (messages !== undefined && !isInRace)
      this.#open.set(name, { messages, since: turns, isBypassed: false });
    return null;
  }

  awaited(name: string, turns: number, isPending: boolean): void {
    const receiver = this.#open.get(name);
    if (receiver !== undefined && isPending) Object.assign(receiver, { since: turns, isBypassed: false });
    else this.#open.delete(name);
  }

  /** Returns the value of a step as the handler gets it. */
  deliver(name: string, value: unknown): unknown {
    if (!this.#open.get(name)?.isBypassed || (value as WaitResult).timedOut) {
      this.#open.delete(name);
      return value;
    }
    const watched = {};
    for (const [key, field] of Object.entries(value as WaitResult)) {
      const get = (): unknown => {
        this.#open.delete(name);
        return field;
      };
      Object.defineProperty(watched, key, { enumerable: true, get });
    }
    return watched;
  }
}
