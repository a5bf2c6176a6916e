import type { Clock } from '../../../shared/base/time/clock.js';
import type { Announcement } from '../../peer/types.js';

/** An announcement counts for this time. Nodes repeat theirs twice a second. */
const RECENT_MS = 2_500;
const REQUESTS_MAX = 64;

/** The recent announcements of other nodes. They have no effect until an operator or the scale expects the name. */
export class JoinRequests {
  readonly #clock: Clock;
  /** By name and address, oldest first. */
  readonly #received = new Map<string, { readonly theirs: Announcement; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(theirs: Announcement): void {
    const key = `${theirs.name} ${theirs.peer}`;
    this.#received.delete(key);
    if (this.#received.size >= REQUESTS_MAX) this.#received.delete(this.#received.keys().next().value!);
    this.#received.set(key, { theirs, atMs: this.#clock.monotonicMs() });
  }

  /** Drops the request of a member that leaves. Otherwise an addition just after the removal would take the removed disk. */
  forget(diskId: string): void {
    for (const [key, { theirs }] of this.#received) if (theirs.diskId === diskId) this.#received.delete(key);
  }

  /** A node has connected with this disk. Its earlier disks may have voted since their requests, and must not replace it. */
  forgetOthers(name: string, diskId: string | undefined): void {
    for (const one of this.of(name)) if (one.diskId !== diskId) this.forget(one.diskId);
  }

  /** Ascending by name. */
  all(): Announcement[] {
    const sinceMs = this.#clock.monotonicMs() - RECENT_MS;
    const recent = [...this.#received.values()].flatMap(({ theirs, atMs }) => (atMs > sinceMs ? theirs : []));
    return recent.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** More than one if several processes claim the name. */
  of(name: string): Announcement[] {
    return this.all().filter((one) => one.name === name);
  }
}
