import type { Server } from 'node:http';
import { Counter, Gauge, Registry } from 'prom-client';
import { serveRegistry } from '../../server/metrics/metrics-port.js';
import type { Address } from '../../shared/base/wire/address.js';
import { Database } from './database.js';
import type { Relay } from './relay.js';
import { Table, type TableStatus } from './table.js';
import type { Parameters } from './url.js';

/** Reads the status in a session of its own, so that it also works while the relay is stuck. Rejects with DatabaseError. */
export async function readStatus(
  url: Parameters,
  table: string,
  signal: AbortSignal,
  visibleRows = false,
): Promise<TableStatus> {
  const database = await Database.open(url, signal);
  try {
    return await (await Table.open(database, table)).status(visibleRows);
  } finally {
    await database.close();
  }
}

/** `status` is null if the table cannot be read. The metrics of the table are then absent. */
function registryOf(relay: Relay, status: TableStatus | null): Registry {
  const metrics: [string, string, number | undefined][] = [
    ['active', '1 if this relay moves the rows, otherwise 0.', Number(relay.isActive)],
    ['submitted_total', 'Rows that the cluster has accepted from this relay.', relay.submitted],
    ['failures_total', 'Failures of the database or the cluster.', relay.failures],
    ['database_up', '1 if the table can be read, otherwise 0.', Number(status !== null)],
    ['rows', 'Rows in the table.', status?.rows],
    ['rejected_rows', 'Rows that are rejected for good.', status?.rejected],
    [
      'oldest_waiting_seconds',
      'Age of the oldest row that is not rejected.',
      status === null ? undefined : status.oldestWaitingMs / 1_000,
    ],
  ];
  const registry = new Registry();
  for (const [name, help, value] of metrics) {
    if (value === undefined) continue;
    const options = { name: `gearmesh_outbox_${name}`, help, registers: [registry] };
    if (name.endsWith('_total')) new Counter(options).inc(value);
    else new Gauge(options).set(value);
  }
  return registry;
}

/** Serves `/metrics`. Concurrent requests share one call of `status`. Rejects if the address cannot be used. */
export function serveMetrics(
  address: Address,
  relay: Relay,
  status: () => Promise<TableStatus>,
): Promise<Server> {
  let reading: Promise<TableStatus | null> | null = null;
  return serveRegistry(address, async () => {
    reading ??= status()
      .catch(() => null)
      .finally(() => {
        reading = null;
      });
    return registryOf(relay, await reading);
  });
}
