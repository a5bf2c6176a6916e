import type { Fate, HistoryEvent } from '../../checker/index.js';
import { Dice } from './dice.js';

/** Virtual time: the future actions, sorted by time, and the events recorded so far. */
export class Timeline {
  readonly dice: Dice;
  readonly #actions: {
    readonly at: number;
    readonly sequence: number;
    readonly act: () => void;
    readonly isAwaited: boolean;
  }[] = [];
  readonly #events: { readonly at: number; readonly sequence: number; readonly event: HistoryEvent }[] = [];
  /** Current time, milliseconds. */
  now = 0;
  /** Number of future actions for which `run` waits. */
  #awaited = 0;
  #sequence = 0;
  #names = 0;

  constructor(seed: number) {
    this.dice = new Dice(seed);
  }

  /** Runs actions in the order of time until all awaited actions have run. `each`: called after each action. */
  run(each: () => void): void {
    while (this.#awaited > 0) {
      const next = this.#actions.pop()!;
      this.now = next.at;
      if (next.isAwaited) this.#awaited--;
      next.act();
      each();
    }
  }

  /** Returns the events in the order in which observers record them. */
  events(): HistoryEvent[] {
    return this.#events.sort((a, b) => a.at - b.at || a.sequence - b.sequence).map(({ event }) => event);
  }

  /** Returns a number that was not returned before, for unique names. */
  nextNumber(): number {
    return ++this.#names;
  }

  /** Schedules an action. If `isAwaited` is false, `run` may end before the action is due. */
  at(at: number, act: () => void, isAwaited = true): void {
    const entry = { at: Math.max(at, this.now), sequence: ++this.#sequence, act, isAwaited };
    if (isAwaited) this.#awaited++;
    // The list is sorted with the latest action first.
    let i = this.#actions.length;
    while (i > 0 && this.#actions[i - 1]!.at <= entry.at) i--;
    this.#actions.splice(i, 0, entry);
  }

  after(delay: number, act: () => void): void {
    this.at(this.now + delay, act);
  }

  /** Records an event. A call is recorded at its end, or 5 s after its beginning if it got no reply. */
  note(event: HistoryEvent): void {
    const at = 'at' in event ? event.at : (event.end ?? event.begin + 5_000);
    this.#events.push({ at, sequence: ++this.#sequence, event });
  }

  /**
   * Simulates a call that begins now. `act` applies its effect at some later time and returns its fate and reply. `note`
   * records the call. Calls without a reply may take effect soon, much later or never. `notBefore`: earliest time of the effect.
   */
  call<T>(
    act: () => { fate: Fate; answer: T },
    note: (begin: number, end: number | null, reply: { fate: Fate; answer: T } | null) => void,
    notBefore = 0,
  ): void {
    const dice = this.dice;
    const begin = this.now;
    if (dice.chance(40)) {
      note(begin, null, null);
      return;
    }
    const lost = dice.chance(120);
    const travel = lost && dice.chance(200) ? dice.below(2_000) : dice.below(30);
    this.at(Math.max(begin + travel, notBefore), () => {
      const reply = act();
      note(begin, lost ? null : this.now + dice.below(30), lost ? null : reply);
    });
  }
}
