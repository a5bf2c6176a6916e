import type { Socket } from 'node:net';
import type { Budget } from '../budget.js';

/** Size of the pieces of a connection without room in the share: one record of TLS. */
const PIECE_BYTES_MIN = 16 << 10;
/** Larger pieces are no faster. */
const PIECE_BYTES_MAX = 1 << 20;

/** A socket, or a stream of HTTP/2. */
type Out = Pick<Socket, '_write' | '_writev'>;
type Chunks = Parameters<NonNullable<Out['_writev']>>[0];
type Done = (error?: Error | null) => void;

/**
 * Node.js encrypts each write into a buffer of its size, and keeps that buffer until the connection closes. A thousand workers that
 * have each received one large job would hold a thousand of them. This class therefore divides large writes into pieces, which grow
 * only while the share has room.
 */
export class TlsWrites {
  readonly #share: Budget;
  /** Size of the pieces of each connection that has more than the minimum. */
  readonly #sizes = new WeakMap<Socket, number>();

  constructor(share: Budget) {
    this.#share = share;
  }

  /** Must be called at most once for each `out`. Has no effect without TLS. */
  divide(socket: Socket, out: Out = socket): void {
    if (!('encrypted' in socket)) return;
    const { _write: write, _writev: writev } = out;
    const writeAll = (chunks: Chunks, done: Done): void => {
      const bytes = chunks.reduce((sum, { chunk }) => sum + chunk.length, 0);
      const pieceBytes = this.#pieceBytes(socket, bytes);
      if (bytes <= pieceBytes) writev!.call(out, chunks, done);
      else inPieces(chunks, pieceBytes, (piece, next) => writev!.call(out, piece, next), done);
    };
    out._writev = writeAll;
    out._write = (chunk, encoding, done) => {
      if (chunk.length <= this.#pieceBytes(socket, chunk.length)) write.call(out, chunk, encoding, done);
      else writeAll([{ chunk, encoding }], done);
    };
  }

  #pieceBytes(socket: Socket, wanted: number): number {
    if (wanted <= PIECE_BYTES_MIN) return PIECE_BYTES_MIN;
    const present = this.#sizes.get(socket) ?? 0;
    const share = this.#share;
    const mostBytes = Math.min(PIECE_BYTES_MAX, present + share.max - share.used);
    // Powers of two, because a connection can keep its former buffer beside a larger one.
    const next = 2 ** Math.min(Math.ceil(Math.log2(wanted)), Math.floor(Math.log2(mostBytes)));
    if (next <= Math.max(PIECE_BYTES_MIN, present) || socket.destroyed)
      return Math.max(PIECE_BYTES_MIN, present);
    if (present === 0) socket.once('close', () => share.add('', -this.#sizes.get(socket)!));
    share.add('', next - present);
    this.#sizes.set(socket, next);
    return next;
  }
}

/** Writes each piece when the one before has left. */
function inPieces(
  chunks: Chunks,
  pieceBytes: number,
  write: (piece: Chunks, next: Done) => void,
  done: Done,
): void {
  const parts = chunks.map(
    ({ chunk, encoding }): Buffer => (typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk),
  );
  let at = 0;
  const next: Done = (error) => {
    const piece: Chunks = [];
    for (let left = pieceBytes; left > 0 && at < parts.length; ) {
      const chunk = parts[at]!.subarray(0, left);
      parts[at] = parts[at]!.subarray(left);
      if (parts[at]!.length === 0) at++;
      left -= chunk.length;
      piece.push({ chunk, encoding: 'buffer' as BufferEncoding });
    }
    if (error || piece.length === 0) done(error);
    else write(piece, next);
  };
  next();
}
