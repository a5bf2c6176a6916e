import { type BudgetUser, type ClientEnd, FREE_BYTES, Holder } from './holder.js';
import type { Transit } from './transit.js';

/** A slow sender continues outside the share `receiving` only while that is overdrawn by less than this factor. */
const OVERDRAFT = 2;

/**
 * The messages of one call or connection on their way into the node. A message takes its whole size before its body is read, because
 * the halves of many messages could otherwise wait for each other. The edge must not read while `isWaiting` is true.
 *
 *     expect ──▶ lacks … ──▶ deliver ──(the cluster has answered)──▶ release
 */
export class Inflow extends Holder {
  readonly direction = 'receiving';
  readonly #resume: () => void;
  /** Sizes of the messages that are expected and not delivered, in order, and their sum. */
  readonly #sizes: number[] = [];
  #undelivered = 0;
  /** Bytes of the last of them that have not arrived. */
  #missing = 0;
  /** Bytes that are delivered and not released. */
  #pending = 0;
  /** True while the undelivered bytes count for the share `slow`, and only as far as they have arrived. */
  #isAside = false;
  /** Undelivered bytes that had their turn before the present wait. */
  #admitted = 0;
  #queue = '';

  /** @param resume called when `isWaiting` has become false */
  constructor(transit: Transit, user: BudgetUser, client: ClientEnd, resume: () => void) {
    const movedBytes = (): number | null =>
      this.#undelivered === 0 || this.isWaiting ? null : client.movedBytes();
    super(transit, user, { ...client, movedBytes });
    this.#resume = resume;
  }

  get isWaiting(): boolean {
    return this.endWait !== null;
  }

  /** True if the oldest message has had its turn. It must then be delivered even while a later one waits, or they would wait for each other. */
  get mayDeliver(): boolean {
    return !this.isWaiting || (this.#sizes[0] ?? 0) <= this.#admitted;
  }

  get slowBytes(): number {
    return this.#isSlow ? this.#undelivered - this.#missing : 0;
  }

  /** Announces the next message. */
  expect(bytes: number): void {
    const admitted = this.#undelivered - this.#missing;
    this.#sizes.push(bytes);
    this.#undelivered += bytes;
    this.#missing = bytes;
    if (this.isWaiting) return;
    this.#queue = this.queueFor(bytes);
    if (this.#isFree || this.transit.receiving.hasRoom(this.#queue)) this.#admit();
    else this.#wait(admitted);
  }

  /** Reports how many bytes of the last announced message have not arrived yet. */
  lacks(bytes: number): void {
    if (bytes === this.#missing) return;
    this.#missing = bytes;
    if (this.client.isShared === true) this.checks = Math.min(this.checks, 1);
    if (!this.#isAside || this.isWaiting) return;
    this.#count();
    const { slow, receiving } = this.transit;
    if (bytes > 0 && (slow.used > slow.max || receiving.used > OVERDRAFT * receiving.max))
      this.#wait(this.#undelivered - bytes);
  }

  /** Changes the size of the last announced message, for example after its decompression. */
  resize(change: number): void {
    if (this.#sizes.length === 0) return;
    this.#sizes[this.#sizes.length - 1]! += change;
    this.#undelivered += change;
    this.#count();
  }

  /** Reports that the oldest message is complete and in the hands of the node. Returns its size, which the caller must release. */
  deliver(): number {
    const bytes = this.#sizes.shift() ?? 0;
    this.#undelivered -= bytes;
    this.#admitted = Math.max(0, this.#admitted - bytes);
    this.#pending += bytes;
    this.checks = 0;
    if (this.#sizes.length === 0) [this.#missing, this.#isAside] = [0, false];
    this.#count();
    return bytes;
  }

  release(bytes: number): void {
    this.#pending -= bytes;
    if (this.isWaiting && this.#isFree) {
      this.stopWaiting();
      this.#admit();
      this.#resume();
    } else this.#count();
  }

  stepAside(): void {
    if (!this.#isSlow) return;
    this.#isAside = true;
    this.#count();
  }

  close(): void {
    this.isClosed = true;
    this.stopWaiting();
    this.#count();
  }

  /** Complete messages of a paused call count too, because the pause may last as long as the client leaves its answers unread. */
  get #isSlow(): boolean {
    const holds = this.isWaiting ? this.#admitted > 0 : this.#undelivered > 0;
    return holds && !this.#isAside && !this.isClosed && this.checks > 1;
  }

  get #isFree(): boolean {
    return this.isClosed || this.#pending + this.#undelivered <= FREE_BYTES;
  }

  #wait(admitted: number): void {
    this.#admitted = admitted;
    this.waitIn(this.#queue, () => {
      this.#admit();
      this.#resume();
    });
  }

  #admit(): void {
    this.#isAside = false;
    this.checks = 0;
    this.#count();
  }

  #count(): void {
    const arrived = this.isWaiting ? this.#admitted : this.#undelivered - this.#missing;
    if (this.#isAside) this.count(this.#pending, arrived, this.#queue);
    else this.count(this.#pending + (this.isWaiting ? arrived : this.#undelivered), 0, this.#queue);
  }
}
