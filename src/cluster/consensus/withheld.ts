import type { Message } from '@coaty/consensus.raft/ported/raftpb/raft.pb.js';
import { MessageType } from '@coaty/consensus.raft/ported/raftpb/raft.pb.js';

interface Held {
  readonly message: Message;
  readonly write: number;
}

/** Messages that are held back until a write is on disk, in order. */
export class Withheld {
  #held: Held[] = [];

  hold(message: Message, write: number): void {
    this.#held.push({ message, write });
  }

  /** True if a held message can be sent. `done`: number of the last write that is on disk. */
  due(done: number): boolean {
    return this.#held.some((held) => held.write <= done);
  }

  /**
   * Moves the messages whose writes are on disk to `out`. If several of them are AppendEntries responses to the same leader, only
   * the one with the highest index is sent. Such responses from an earlier term are dropped: a match index is valid only for the
   * leader of its term.
   */
  release(done: number, term: number, out: Message[]): void {
    if (!this.due(done)) return;
    const kept: Held[] = [];
    const furthest = new Map<string, Message>();
    for (const held of this.#held) {
      const { message } = held;
      if (held.write > done) {
        kept.push(held);
      } else if (message.type !== MessageType.MsgAppResp) {
        out.push(message);
      } else if (message.term === term) {
        const known = furthest.get(message.to);
        if (known === undefined || known.index < message.index) furthest.set(message.to, message);
      }
    }
    for (const message of furthest.values()) out.push(message);
    this.#held = kept;
  }
}

/**
 * Returns the number of the write that must be on disk before the message may be sent; 0 if the message may be sent at once.
 *
 * `newest`: number of the newest write. Votes and responses that confirm log entries wait for this write. `termWrite`: number of
 * the write with the current term and vote. Messages of a leader wait for that write. The reason is that the only voter of a
 * cluster becomes leader before its own vote is on disk. If it sent messages and then crashed, it could lead the same term a
 * second time.
 */
export function requiredWrite(message: Message, newest: number, termWrite: number): number {
  switch (message.type) {
    case MessageType.MsgVote:
      return newest;
    case MessageType.MsgVoteResp:
    case MessageType.MsgPreVoteResp:
      return message.reject ? 0 : newest;
    case MessageType.MsgAppResp:
      return message.reject || message.index === 0 ? 0 : newest;
    case MessageType.MsgApp:
    case MessageType.MsgHeartbeat:
    case MessageType.MsgSnap:
    case MessageType.MsgTimeoutNow:
      return termWrite;
    default:
      return 0;
  }
}
