/** CPU time on a fast core, milliseconds. With these values, the capacities are close to those of docs/reference/performance.md. */
export const COST = {
  turn: 0.01,
  /** A read or a write of a socket, with its cipher. */
  read: 0.02,
  write: 0.02,
  /** Until a call has a place in the intake, from there to its proposal, and its answer. */
  request: { grpc: 0.08, http: 0.09, gearman: 0.03 },
  begin: 0.06,
  answer: { grpc: 0.06, http: 0.05, gearman: 0.02 },
  /** The end of a stream without an answer, a stream that nghttp2 refuses, and a SETTINGS frame with its confirmation. */
  reset: 0.03,
  refusal: 0.01,
  settings: 0.04,
  accept: 0.04,
  hello: 0.01,
  /** The part of a handshake that its budget measures, and the rest. */
  handshake: 0.9,
  handshakeEnd: 0.4,
  /** The HTTP/2 session of a new connection. */
  session: 0.4,
  close: 0.02,
  /** A message between two nodes, at each of its ends, and a command of the log at each node. */
  message: 0.15,
  command: 0.03,
  /** The status, Raft and the other timers of one heartbeat. */
  tick: 0.25,
  /** The longest full collection, and the mean work between two of them. */
  collection: 40,
  betweenCollections: 1_500,
} as const;

export const REQUEST_BYTES = 1 << 10;
