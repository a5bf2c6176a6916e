import type { ByteReader, ByteWriter } from '../../shared/base/bytes.js';
import { type Format, f64, list, text } from './encoding/format.js';
import { bit, flags, record } from './encoding/record-format.js';
import { type Pages, PlainPage } from './snapshot/page.js';

/** Maximum number of remembered nodes. Beyond it, the node that is down and has the oldest incarnation is removed. */
const NODES_MAX = 64;

/** The latest incarnation of a node. */
export interface NodeState {
  readonly name: string;
  readonly nonce: number;
  readonly incarnation: number;
  readonly grpc: string;
  readonly http: string;
  readonly version: string;
  up: boolean;
  stalled: boolean;
  /**
   * True if clients of this incarnation have waited for jobs. After the incarnation has ended, a sweep removes these clients from
   * the waiters of all jobs.
   */
  hasWaiters: boolean;
  /** Number of the last applied batch. */
  lastBatch: number;
}

const NODES: Format<NodeState[]> = list(
  record(
    { name: text, nonce: f64, incarnation: f64, grpc: text, http: text, version: text },
    flags({ up: bit, stalled: bit, hasWaiters: bit }),
    { lastBatch: f64 },
  ),
);

/** The nodes by name, each with its latest incarnation. */
export class NodeTable extends PlainPage {
  readonly #pages: Pages;
  readonly #byName = new Map<string, NodeState>();
  readonly #live = new Map<number, NodeState>();

  constructor(pages: Pages) {
    super('nodes');
    this.#pages = pages;
  }

  byName(name: string): NodeState | null {
    return this.#byName.get(name) ?? null;
  }

  /** Null for an unknown or retired incarnation. */
  live(incarnation: number): NodeState | null {
    return this.#live.get(incarnation) ?? null;
  }

  /** Ascending by name. */
  all(): NodeState[] {
    return Array.from(this.#byName.values()).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Adds an incarnation. The caller must have retired the previous one. */
  put(node: NodeState): void {
    this.#pages.touch(this);
    this.#byName.set(node.name, node);
    if (node.up) this.#live.set(node.incarnation, node);
    if (this.#byName.size <= NODES_MAX) return;
    let oldest: NodeState | null = null;
    for (const other of this.#byName.values()) {
      if (!other.up && (oldest === null || other.incarnation < oldest.incarnation)) oldest = other;
    }
    if (oldest !== null) this.#byName.delete(oldest.name);
  }

  retire(node: NodeState): void {
    this.#pages.touch(this);
    node.up = false;
    this.#live.delete(node.incarnation);
  }

  /** Removes all nodes, when the state becomes that of another cluster. */
  clear(): void {
    this.#pages.touch(this);
    this.#byName.clear();
    this.#live.clear();
  }

  override encode(writer: ByteWriter): void {
    NODES.write(writer, this.all());
  }

  restore(reader: ByteReader): void {
    for (const node of NODES.read(reader)) this.put(node);
  }
}
