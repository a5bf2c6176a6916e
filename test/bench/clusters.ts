import { rmSync } from 'node:fs';
import { RealCluster, type RealClusterOptions } from '../support/real-cluster.js';
import { UNBUNDLED_ENTRY } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { FUNCTION } from './bench-cluster.js';

const started = new Set<RealCluster>();
const TOKEN_LIFETIME_MS = 86_400_000;
/** Exit code for each signal: 128 plus the number of the signal. */
const SIGNALS = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;

/** Starts a cluster that ends with this process, unless the process is killed by SIGKILL. */
export async function startCluster(options: RealClusterOptions = {}): Promise<RealCluster> {
  return await launch(await RealCluster.prepare(withDefaults(options)));
}

/**
 * As `startCluster`, with TLS and access control. Its clients use an API token that expires and that may submit and run only
 * `FUNCTION`, so that every job is checked. The role `operator` lets them find the leader and purge the queue.
 */
export async function startSecureCluster(options: RealClusterOptions = {}): Promise<RealCluster> {
  const secure = await SecureCluster.prepare(withDefaults(options));
  process.on('exit', () => secure.certificates.remove());
  const cluster = await launch(secure.cluster);
  const own = { namespace: 'default', function: FUNCTION };
  const token = await secure.token(
    'bench',
    [
      { role: 'submitter', ...own },
      { role: 'worker', ...own },
      { role: 'operator', namespace: '*', function: '*' },
    ],
    { lifetimeMs: TOKEN_LIFETIME_MS },
  );
  cluster.useCredentials({ tls: secure.tls, token });
  return cluster;
}

/** Returns the flags with which a node writes a CPU profile into `folder` when it stops; none without a folder. */
export function profileFlags(folder: string | undefined): string[] {
  return folder === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${folder}`];
}

/** The nodes are not bundled, so that their CPU profiles name the file of each function. */
function withDefaults(options: RealClusterOptions): RealClusterOptions {
  return { program: UNBUNDLED_ENTRY, ...options };
}

async function launch(cluster: RealCluster): Promise<RealCluster> {
  if (started.size === 0) removeAtExit();
  started.add(cluster);
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  return cluster;
}

function removeAtExit(): void {
  process.on('exit', () => {
    for (const cluster of started) {
      for (const node of cluster.nodes) node.signal('SIGKILL');
      // The removal is retried, because a node that is being killed may still create a file.
      rmSync(cluster.directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 20 });
    }
  });
  for (const [signal, code] of Object.entries(SIGNALS)) process.once(signal, () => process.exit(code));
}
