/** The limits of `ShareCalls` in calls.proto, for both of its ends. */

export const SHARED_REQUEST_BYTES_MAX = 16 << 10;
export const SHARED_CALLS_MAX = 1_000;
/** Size from which a frame is sent before the end of the turn, bytes. */
export const SHARED_FRAME_BYTES = 64 << 10;

/** True if the unary methods of this path's service can share a stream. */
export function isSharedService(path: string): boolean {
  return /^\/gearmesh\.v1\.(Job|Group|Worker)Service\//.test(path);
}
