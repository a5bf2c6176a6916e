import type { ConnectionOptions } from 'node:tls';
import type { SubmitResult } from '../../../../../src/cluster/node/contract/interface.js';
import type { GateOptions } from '../../../../../src/server/access/gate.js';
import { createGearmanServer, type GearmanServer } from '../../../../../src/server/api/gearman/index.js';
import { SILENT_LOG } from '../../../../../src/shared/base/log.js';
import { DEFAULT_TRANSIT_PLAN, type TransitPlan } from '../../../../../src/shared/base/transit/plan.js';
import { Transit } from '../../../../../src/shared/base/transit/transit.js';
import { plainPort } from '../../../../../src/shared/tls/plain-port.js';
import { testGate } from '../../../../support/access.js';
import { RawGearman } from '../../../../support/gearman.js';
import { FakeNode } from '../grpc/fake-node.js';
import { ManualClock } from '../grpc/manual-clock.js';

/** A gateway with a fake node and a manual clock, and the connections to it. */
export class GatewayFixture {
  readonly node = new FakeNode();
  readonly clock = new ManualClock();
  readonly opened: RawGearman[] = [];
  readonly server: GearmanServer;
  readonly transit: Transit;

  constructor(
    {
      plan,
      ...options
    }: Partial<Parameters<typeof createGearmanServer>[0]> & { plan?: Partial<TransitPlan> } = {},
    access: Partial<GateOptions> = {},
  ) {
    const { node, clock } = this;
    this.transit = new Transit(clock, { ...DEFAULT_TRANSIT_PLAN, ...plan });
    this.server = createGearmanServer({
      api: node,
      gate: testGate(node, access),
      terminator: plainPort(),
      clock,
      log: SILENT_LOG,
      transit: this.transit,
      host: '127.0.0.1',
      port: 0,
      ...options,
    });
  }

  async open(tls?: ConnectionOptions): Promise<RawGearman> {
    const raw = await RawGearman.open(`127.0.0.1:${this.server.port}`, tls);
    this.opened.push(raw);
    return raw;
  }

  async close(): Promise<void> {
    for (const one of this.opened) one.end();
    await this.server.close();
  }
}

export function created(seq: number): SubmitResult {
  return { jobId: 'x', seq, disposition: 'created', state: 'queued', revision: 1, error: null };
}
