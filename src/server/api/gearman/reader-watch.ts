import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { sentBytes } from '../../../shared/common/sent-bytes.js';

/** Destroys a socket whose client has stopped reading. A client may take any time for its answers, as long as it keeps reading. */
export class ReaderWatch {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #slowReaderMs: number;
  #timer: Timer | null = null;

  constructor(socket: Socket, clock: Clock, slowReaderMs: number) {
    this.#socket = socket;
    this.#clock = clock;
    this.#slowReaderMs = slowReaderMs;
  }

  /** Watches until `cancel`. `isEnding`: the socket is also destroyed if nothing is left to send. */
  watch(isEnding = false): void {
    const socket = this.#socket;
    const sent = sentBytes(socket);
    this.#timer = this.#clock.setTimer(this.#slowReaderMs, () => {
      const isOver = socket.writableLength > 0 ? sentBytes(socket) === sent : isEnding;
      if (isOver) socket.destroy();
      else if (!socket.destroyed) this.watch(isEnding);
    });
  }

  /** Ends the socket after the delay, and watches its last bytes. */
  end(delayMs: number): void {
    this.cancel();
    if (delayMs > 0) this.#timer = this.#clock.setTimer(delayMs, () => this.end(0));
    else {
      this.#socket.end();
      this.watch(true);
    }
  }

  cancel(): void {
    this.#timer?.cancel();
  }
}
