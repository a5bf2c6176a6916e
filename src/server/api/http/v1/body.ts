import { onAbort } from '../../../../shared/base/abort-listeners.js';
import { FREE_BYTES } from '../../../../shared/base/transit/holder.js';
import { Inflow } from '../../../../shared/base/transit/inflow.js';
import { senderAt } from '../../../../shared/base/transit/socket-ends.js';
import type { Call } from './call.js';
import { usedUp } from './limits.js';

/** A request body of which the caller keeps up to `bytesMax` bytes in memory. They have their room until the end of the exchange. */
export class Body {
  readonly #call: Call;
  readonly #bytesMax: number;
  #inflow: Inflow | null = null;
  #onTurn = (): void => {};

  constructor(call: Call, bytesMax: number) {
    this.#call = call;
    this.#bytesMax = bytesMax;
  }

  /** Yields the decoded body, and reads it only while it has room. */
  chunks(): AsyncIterable<Buffer> {
    const { exchange } = this.#call;
    const expected = exchange.bodySize < 0 ? this.#bytesMax : Math.min(exchange.bodySize, this.#bytesMax);
    return expected <= FREE_BYTES ? exchange.body() : this.#counted(expected);
  }

  release(): void {
    this.#inflow?.close();
  }

  async *#counted(expected: number): AsyncIterable<Buffer> {
    const { exchange } = this.#call;
    let size = 0;
    // Most bodies of an unknown size are small.
    if (exchange.bodySize > 0) await this.#waitForTurn(this.#open(expected));
    for await (const chunk of exchange.body()) {
      size += chunk.length;
      const inflow = this.#inflow ?? (size > FREE_BYTES ? this.#open(expected) : null);
      inflow?.lacks(Math.max(0, expected - size));
      if (inflow?.isWaiting === true) await this.#waitForTurn(inflow);
      yield chunk;
    }
    this.#inflow?.resize(Math.min(0, size - expected));
    this.#inflow?.deliver();
  }

  #open(bytes: number): Inflow {
    const { exchange } = this.#call;
    const inflow = new Inflow(exchange.transit, exchange.user, senderAt(exchange.request.socket), () =>
      this.#onTurn(),
    );
    this.#inflow = inflow;
    exchange.cleanUps.push(() => inflow.close());
    inflow.expect(bytes);
    return inflow;
  }

  /** Throws after `clusterMs` if the node is not fit, so that the client can turn to another one. */
  async #waitForTurn(inflow: Inflow): Promise<void> {
    const { exchange, api } = this.#call;
    const { clock, limits, signal, transit } = exchange;
    while (inflow.isWaiting) {
      signal.throwIfAborted();
      await new Promise<void>((resolve) => {
        this.#onTurn = () => {
          timer.cancel();
          forget();
          resolve();
        };
        const timer = clock.setTimer(limits.clusterMs, this.#onTurn);
        const forget = onAbort(signal, this.#onTurn);
      });
      if (inflow.isWaiting && !signal.aborted && !api.isFit)
        throw usedUp(transit.receiving, 'bytes of requests in memory');
    }
  }
}
