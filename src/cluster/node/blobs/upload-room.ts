import type { GearmeshError } from '../../state/errors.js';
import { limitReached } from '../../state/limits.js';
import type { Uploader } from '../contract/call-options.js';
import { uploadsError } from './errors.js';
import type { BlobsParts } from './parts.js';

/** What one upload takes of the room of its namespace. */
export interface UploadShare {
  /** Call it with the size that the upload has reached. Returns the error if that does not fit. */
  grow(bytes: number): GearmeshError | null;
  /** `id`: the blob of the upload; null if it has none. */
  end(id: string | null): void;
}

interface Room {
  running: number;
  /** Size of the running uploads and of `finished`. */
  bytes: number;
  /** Size of each finished upload that no job has taken, by its id. */
  readonly finished: Map<string, number>;
}

const UNLIMITED: UploadShare = { grow: () => null, end: () => {} };

/**
 * The state counts a blob only once a job has taken it. Until then, this class limits what a namespace with a quota on bytes can put on
 * the disks through this node: that quota, and half of the concurrent uploads. Its workers have a room of their own, so that rejected
 * payloads do not keep them from finishing jobs.
 */
export class UploadRoom {
  readonly #parts: Pick<BlobsParts, 'core' | 'store' | 'uploadsMax'>;
  readonly #rooms = new Map<string, Room>();

  constructor(parts: Pick<BlobsParts, 'core' | 'store' | 'uploadsMax'>) {
    this.#parts = parts;
  }

  /** Throws if the upload does not fit. `size`: -1 if unknown. */
  admit(uploader: Uploader | undefined, size: number): UploadShare {
    const { core, uploadsMax } = this.#parts;
    const quota = uploader === undefined ? 0 : core.inspector.quotaOf(uploader.namespace).bytes;
    if (quota === 0) return UNLIMITED;
    const { namespace, isWorker } = uploader!;
    const running = [true, false].reduce(
      (sum, kind) => sum + (this.#rooms.get(`${kind}/${namespace}`)?.running ?? 0),
      0,
    );
    const runningMax = Math.ceil(uploadsMax / 2);
    if (running >= runningMax) throw uploadsError(runningMax, namespace);
    const key = `${isWorker}/${namespace}`;
    const room = this.#rooms.get(key) ?? { running: 0, bytes: 0, finished: new Map() };
    this.#rooms.set(key, room);
    let taken = 0;
    const grow = (bytes: number): GearmeshError | null => {
      if (bytes <= taken) return null;
      if (room.bytes + bytes - taken > quota) this.#forgetSettled(room);
      if (room.bytes + bytes - taken > quota) {
        const message = `the quota of the namespace ${namespace} on bytes (${quota}) has no room for this upload, beside those that no job has taken yet: retry later, or ask an administrator for more`;
        return limitReached(`quota/bytes/${namespace}`, quota, message);
      }
      room.bytes += bytes - taken;
      taken = bytes;
      return null;
    };
    const error = grow(size);
    if (error !== null) throw error;
    room.running++;
    return {
      grow,
      end(id) {
        room.running--;
        if (id === null) room.bytes -= taken;
        else room.finished.set(id, taken);
      },
    };
  }

  /** Must be called about once a second. */
  check(): void {
    for (const [key, room] of this.#rooms) {
      this.#forgetSettled(room);
      if (room.running + room.finished.size === 0) this.#rooms.delete(key);
    }
  }

  /** Forgets the blobs that a job has taken, and the deleted ones. */
  #forgetSettled(room: Room): void {
    const { core, store } = this.#parts;
    for (const [id, bytes] of room.finished) {
      if (store.has(id) && core.blob(id) === null) continue;
      room.finished.delete(id);
      room.bytes -= bytes;
    }
  }
}
