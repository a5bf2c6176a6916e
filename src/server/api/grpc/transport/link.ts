import { constants, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { Metadata, ServerInterceptingCallInterface } from '@grpc/grpc-js';
import { type BudgetUser, type ClientEnd, FREE_BYTES } from '../../../../shared/base/transit/holder.js';
import { Inflow } from '../../../../shared/base/transit/inflow.js';
import { Outflow } from '../../../../shared/base/transit/outflow.js';
import { readerAt, senderAt } from '../../../../shared/base/transit/socket-ends.js';
import type { Transit } from '../../../../shared/base/transit/transit.js';
import type { Deps } from '../../common/deps.js';
import type { BlobUse } from '../../common/whole-content.js';

/** Key among the opaque values of a call's metadata. These values are local: no header can set them. */
export const LINK_KEY = 'link';

/** The connection of one call, and its bytes in the budget of the node. A call with small messages needs no flow. */
export class Link {
  /** The HTTP/2 stream, or the socket of a WebSocket. */
  readonly stream: ServerHttp2Stream | Socket;
  readonly transit: Transit;
  inflow: Inflow | null = null;
  readonly socket: Socket;
  readonly blobUse: BlobUse;
  readonly #permission: string;
  #outflow: Outflow | null = null;
  #isClaimed = false;
  /** Null if the call has `stream` to itself. */
  #inner: { isClosed: boolean } | null = null;

  /** The defaults are those of a WebSocket, which only SDKs open. */
  constructor(
    transit: Transit,
    permission: string,
    socket: Socket,
    stream: Link['stream'] = socket,
    blobUse: BlobUse = 'downloads',
  ) {
    this.blobUse = blobUse;
    this.transit = transit;
    this.#permission = permission;
    this.socket = socket;
    this.stream = stream;
  }

  get outflow(): Outflow {
    if (this.#outflow !== null) return this.#outflow;
    const outflow = new Outflow(this.transit, this.#user, this.#client(readerAt(this.socket, this.stream)));
    this.#outflow = outflow;
    if (this.#inner === null) this.transit.tlsWrites.divide(this.socket, this.stream);
    if (this.stream.destroyed || this.#inner?.isClosed) outflow.close();
    else if (this.#inner === null) this.stream.once('close', () => outflow.close());
    return outflow;
  }

  /** The link of a call that this one carries. The caller must close it. */
  inner(permission: string): Link {
    const link = new Link(this.transit, permission, this.socket, this.stream, this.blobUse);
    link.#inner = { isClosed: false };
    return link;
  }

  /** Returns the bytes of an inner link. */
  close(): void {
    this.#inner!.isClosed = true;
    this.#outflow?.close();
  }

  /** The handler, the admission and grpc-js can each end a call. Returns true only to the first caller, which counts the status. */
  claimStatus(): boolean {
    if (this.#isClaimed) return false;
    this.#isClaimed = true;
    return true;
  }

  /** True if a single answer of this size need not be counted. */
  isFree(bytes: number): boolean {
    return bytes <= FREE_BYTES && this.#outflow === null;
  }

  /** `resume`: see `Inflow`. The caller must close the flow. */
  openInflow(resume: () => void, isRead: () => boolean): Inflow {
    this.inflow = new Inflow(
      this.transit,
      this.#user,
      this.#client(senderAt(this.socket, isRead, this.stream)),
      resume,
    );
    return this.inflow;
  }

  /** The namespace of a call is not known before its request is read, so the calls with the same permission take turns together. */
  get #user(): BudgetUser {
    return { name: this.#permission, isWorker: this.#permission === 'work' };
  }

  #client(ofSocket: ClientEnd): ClientEnd {
    const { stream } = this;
    if (!('close' in stream)) return ofSocket;
    // The end of a stream frees no bytes that its connection has begun to write.
    const cut = (isOnlyCall: boolean): void =>
      isOnlyCall ? stream.close(constants.NGHTTP2_CANCEL) : ofSocket.cut(false);
    return { ...ofSocket, cut, isShared: true };
  }
}

/** As `Link.claimStatus`, for a call of grpc-js. It has no link only if its admission has failed at once. */
export function claimStatusOf(call: ServerInterceptingCallInterface): boolean {
  return (Reflect.get(call, LINK_KEY) as Link | undefined)?.claimStatus() ?? true;
}

/** Counts a call that has ended without a status before its handler started, unless it is counted. `deadline`: as `getDeadline`. */
export function countAbandoned(
  { clock, limits, metrics }: Deps,
  link: Link,
  method: string,
  deadline: number,
): void {
  if (!link.claimStatus()) return;
  metrics?.rpc(
    method,
    deadline - clock.wallMs() <= limits.deadlineMarginMs ? 'DEADLINE_EXCEEDED' : 'CANCELLED',
  );
}

export function linkOf(metadata: Metadata): Link {
  return metadata.getOpaque(LINK_KEY) as Link;
}
