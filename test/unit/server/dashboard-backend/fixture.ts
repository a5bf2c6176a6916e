import { expect, onTestFinished } from 'vitest';
import { type NodeApi, QueueBoard } from '../../../../src/cluster/node/index.js';
import { StuckSlots } from '../../../../src/cluster/node/known/stuck-slots.js';
import type { Gate } from '../../../../src/server/access/types.js';
import { StartTimes } from '../../../../src/server/dashboard-backend/board/start-times.js';
import { Live } from '../../../../src/server/dashboard-backend/live.js';
import { PROTOCOL } from '../../../../src/server/dashboard-backend/protocol.js';
import type { LiveSource } from '../../../../src/server/dashboard-backend/source.js';
import type { Query, Views } from '../../../../src/server/dashboard-backend/view-types.js';
import { testGate } from '../../../support/access.js';
import { logTo } from '../../../support/log.js';
import { CoreFixture } from '../../cluster/state/fixture.js';
import { ManualClock } from '../api/grpc/manual-clock.js';

interface Viewer<Data> {
  unsentBytes: number;
  /** The contents that were sent, the newest first. */
  readonly seen: Data[];
}

/** The dashboard of a real state machine, in manual time. */
export class LiveFixture {
  readonly clock = new ManualClock();
  readonly starts = new StartTimes();
  readonly node: NodeApi;
  readonly gate: Gate;
  readonly live: Live;
  leader = 'n1';
  /** Committed entries that the node has not applied. */
  lag = 0;
  readings = 0;
  readonly stuck: StuckSlots;

  constructor(readonly state = new CoreFixture()) {
    const { clock } = this;
    const queues = new QueueBoard({ clock, core: () => state.core });
    const cluster = async (): Promise<object> => ({
      leader: this.leader,
      hashDisagreement: null,
      members: [
        {
          name: 'n1',
          condition: 'serving',
          reachable: true,
          appliedIndex: 1,
          commitIndex: 1 + this.lag,
          stuckSlots: this.stuck.status.stuckSlots,
        },
      ],
    });
    this.node = { name: 'n1', phase: 'ready', wallMs: clock.wallMs, cluster } as unknown as NodeApi;
    this.stuck = new StuckSlots(state.core, { all: () => new Map().entries(), current: () => null });
    this.gate = testGate(this.node);
    const logged: unknown[] = [];
    const source: LiveSource = {
      clock,
      log: logTo((line) => logged.push(line)),
      node: this.node,
      core: () => state.core,
      readQueues: () => {
        this.readings++;
        return queues.current(undefined);
      },
      limits: () => [],
      isDiskLow: () => false,
      stuck: () => this.stuck,
      diskFreeBytes: async () => 1,
      certificateExpiresAt: () => 0,
      ask: async () => null,
    };
    this.live = new Live(source, this.starts, {
      readOnly: false,
      payloads: true,
      sessionsMax: 64,
      grpc: { endpoint: '', tls: false },
    });
    onTestFinished(() => {
      this.live.close();
      this.gate.close();
      expect(logged).toEqual([]);
    });
  }

  /** Lets time pass. `before` is called at the start of each second. */
  async pass(seconds: number, before = (): void => void this.state.advance(1_000)): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      before();
      await this.clock.walk(1_000, 1_000);
      await this.#settle();
    }
  }

  /** The board must have made its first reading. */
  async watch<const Q extends Query>(query: Q): Promise<Viewer<Views[Q['view']]>> {
    const seen: Views[Q['view']][] = [];
    const link = {
      seen,
      unsentBytes: 0,
      otherNodes: () => [],
      identify: async () =>
        this.gate.connect('http', { address: '', isEncrypted: false, certificate: null }).caller(),
      send: (messages: readonly string[]) =>
        seen.unshift(...messages.flatMap((text) => JSON.parse(text).data ?? [])),
      close: () => {},
    };
    const session = this.live.open(link);
    session.receive(JSON.stringify({ hello: { protocol: PROTOCOL } }));
    await this.#settle();
    session.receive(JSON.stringify({ watch: { id: 1, ...query } }));
    await this.#settle();
    return link;
  }

  async #settle(): Promise<void> {
    for (let turn = 0; turn < 5; turn++) {
      await new Promise(setImmediate);
      this.clock.advance(0);
    }
  }
}
