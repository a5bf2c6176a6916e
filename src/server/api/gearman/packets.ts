/** Size of a packet's header. All integers in Gearman packets are big-endian. */
export const HEADER_BYTES = 12;

/** Numbers of the packet types. */
export const PACKET_TYPE = {
  CAN_DO: 1,
  CANT_DO: 2,
  RESET_ABILITIES: 3,
  PRE_SLEEP: 4,
  NOOP: 6,
  SUBMIT_JOB: 7,
  JOB_CREATED: 8,
  GRAB_JOB: 9,
  NO_JOB: 10,
  JOB_ASSIGN: 11,
  WORK_STATUS: 12,
  WORK_COMPLETE: 13,
  WORK_FAIL: 14,
  GET_STATUS: 15,
  ECHO_REQ: 16,
  ECHO_RES: 17,
  SUBMIT_JOB_BG: 18,
  ERROR: 19,
  STATUS_RES: 20,
  SUBMIT_JOB_HIGH: 21,
  SET_CLIENT_ID: 22,
  CAN_DO_TIMEOUT: 23,
  ALL_YOURS: 24,
  WORK_EXCEPTION: 25,
  OPTION_REQ: 26,
  OPTION_RES: 27,
  WORK_DATA: 28,
  WORK_WARNING: 29,
  GRAB_JOB_UNIQ: 30,
  JOB_ASSIGN_UNIQ: 31,
  SUBMIT_JOB_HIGH_BG: 32,
  SUBMIT_JOB_LOW: 33,
  SUBMIT_JOB_LOW_BG: 34,
  SUBMIT_JOB_SCHED: 35,
  SUBMIT_JOB_EPOCH: 36,
  SUBMIT_REDUCE_JOB: 37,
  SUBMIT_REDUCE_JOB_BACKGROUND: 38,
  GRAB_JOB_ALL: 39,
  JOB_ASSIGN_ALL: 40,
  GET_STATUS_UNIQUE: 41,
  STATUS_RES_UNIQUE: 42,
} as const;

export type PacketName = keyof typeof PACKET_TYPE;
export type PacketType = (typeof PACKET_TYPE)[PacketName];

/** Option with which the agent asks whether a node is fit. OPTION_RES repeats it, or has `unfit`. */
export const FIT_OPTION = 'fit';

export const TYPE_MAX = 42;

const NAMES: readonly string[] = Array.from(
  { length: TYPE_MAX + 1 },
  (_, type) => Object.entries(PACKET_TYPE).find(([, number]) => number === type)?.[0] ?? `type ${type}`,
);

/** Returns the name of a packet type, or `type N` for an unknown one. */
export function packetTypeName(type: number): string {
  return NAMES[type] ?? `type ${type}`;
}

/** Magic codes: the first four bytes of a packet to a server and from a server. */
export const REQUEST_MAGIC = 0x00524551;
export const RESPONSE_MAGIC = 0x00524553;

/** Builds a packet. A NUL byte separates the arguments; the last one extends to the end of the packet. */
export function packet(magic: number, type: PacketType, args: readonly (string | Uint8Array)[] = []): Buffer {
  let size = Math.max(0, args.length - 1);
  for (const arg of args) size += typeof arg === 'string' ? Buffer.byteLength(arg) : arg.length;
  const out = Buffer.allocUnsafe(HEADER_BYTES + size);
  out.writeUInt32BE(magic, 0);
  out.writeUInt32BE(type, 4);
  out.writeUInt32BE(size, 8);
  let at = HEADER_BYTES;
  args.forEach((arg, i) => {
    if (i > 0) out[at++] = 0;
    if (typeof arg === 'string') {
      at += out.write(arg, at);
    } else {
      out.set(arg, at);
      at += arg.length;
    }
  });
  return out;
}

/** Builds a packet from a server. */
export function response(type: PacketType, args: readonly (string | Uint8Array)[] = []): Buffer {
  return packet(RESPONSE_MAGIC, type, args);
}

/** Builds the beginning of a packet. Its last argument of `size` bytes is sent separately. */
export function responseHead(type: PacketType, args: readonly (string | Uint8Array)[], size: number): Buffer {
  // The empty last argument adds the separator.
  const head = response(type, [...args, '']);
  head.writeUInt32BE(head.length - HEADER_BYTES + size, 8);
  return head;
}

/**
 * Splits a packet's body into `count` arguments. The last one is the rest of the body. Returns null if there are
 * fewer. The arguments are views of the body.
 */
export function argumentsOf(body: Buffer, count: number): Buffer[] | null {
  const args: Buffer[] = [];
  let from = 0;
  while (args.length < count - 1) {
    const end = body.indexOf(0, from);
    if (end < 0) return null;
    args.push(body.subarray(from, end));
    from = end + 1;
  }
  args.push(body.subarray(from));
  return args;
}

/** True for the beginning of an HTTP request. A web page can send one to any port, with commands in its body. */
export function isHttpRequest(line: string): boolean {
  return /^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|CONNECT|TRACE|PRI) /.test(line);
}
