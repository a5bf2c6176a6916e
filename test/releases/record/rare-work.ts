/** Calls whose log commands random work reaches rarely or never. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { BackupServiceService, NoteBackupRequest } from '../../../proto/gen/gearmesh/v1/backup.js';
import type { Client } from '../../../src/sdk/client/index.js';
import { Worker } from '../../../src/sdk/worker/index.js';
import { healDisk, stallDisk } from '../../support/disk-stall.js';
import { rawCall } from '../../support/raw.js';
import { type RealCluster, until } from '../../support/real-cluster.js';
import { ADMIN } from '../../support/releases/contents.js';
import { useAccess, useKeys, useTimings } from '../../support/releases/features.js';
import { useJournals } from '../../support/releases/journals.js';
import { useRefunds, useTurns } from '../../support/releases/level-9.js';
import { useDeclarations, useMoves, usePauseAll } from '../../support/releases/level-10.js';
import { useLongSteps } from '../../support/releases/long-steps.js';
import { useRaces } from '../../support/releases/races.js';
import { administrator, callerOf } from '../../support/releases/recorded.js';
import { useRelations } from '../../support/releases/relations.js';
import { useRepairs } from '../../support/releases/repairs.js';
import { evictBesideStoppedKey, useCorrections } from './corrections.js';
import { evictByCount, evictBySize, useBackoffs, useBulkRetries, useRetentions } from './failures.js';
import { sleep } from './hash-log.js';
import { crowdMemory, ignoreAssignment } from './pressure.js';
import { useReservations } from './reservations.js';
import { useUndelivered } from './undelivered.js';

const WAIT_MS = 30_000;
const ISSUER = 'https://issuer.invalid';
const AUDIENCE = 'gearmesh';

/** Writes the public key of an issuer into `directory`. Returns the flags that make nodes trust it, and a JWT with groups. */
export async function issueJwt(directory: string): Promise<{ flags: string[]; jwt: string }> {
  const { publicKey, privateKey } = await generateKeyPair('ES256');
  const file = join(directory, 'jwks.json');
  writeFileSync(
    file,
    JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: 'one', alg: 'ES256' }] }),
  );
  const jwt = await new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub: 'alice', groups: ['staff', 'oncall'] })
    .setProtectedHeader({ alg: 'ES256', kid: 'one' })
    .setIssuedAt()
    .setExpirationTime('1h')
    .sign(privateKey);
  const flags = ['--oidc-issuer', ISSUER, '--oidc-audience', AUDIENCE, '--oidc-jwks', file];
  return { flags: [...flags, '--oidc-groups-claim', 'groups'], jwt };
}

/** Lets a node fall sick while a long poll waits there, so that the node withdraws the poll. */
async function interruptPoll(cluster: RealCluster, client: Client): Promise<void> {
  const node = cluster.node('n3');
  await node.end('SIGTERM');
  node.flags = [...node.flags, '--node-sick-ms=700'];
  node.start();
  await node.ready();
  const poll = fetch(`http://${node.http}/v1/lease?function=withdrawn&wait=20s`, { method: 'POST' }).catch(
    () => {},
  );
  await sleep(1_000);
  stallDisk(node.directory, { operation: 'sync' });
  await client.submit('stalling');
  await poll;
  healDisk(node.directory);
  await node.ready();
}

/** Needs the highest feature level. `hashed` resolves when the state so far has a recorded hash. */
export async function rareWork(
  cluster: RealCluster,
  jwt: string,
  hashed: () => Promise<void>,
): Promise<void> {
  const admin = administrator(cluster, 'rare');
  const { client } = admin;
  // Random work leaves short retentions and low limits, with which the jobs of these calls would not stay.
  await client.cluster.changeSettings({
    maxAttempts: 5,
    retainedBytesMax: 2 ** 26,
    retainedJobsMax: 1_000,
    jobsPerFunctionMax: 1_000,
    retentionMs: 60_000,
    failedRetentionMs: 60_000,
  });
  for (const use of [
    useKeys,
    useRepairs,
    useRelations,
    useJournals,
    useLongSteps,
    useRaces,
    useRefunds,
    useTurns,
    useDeclarations,
    useMoves,
    useCorrections,
    evictBesideStoppedKey,
  ]) {
    await use(admin);
    await hashed();
  }
  const paused = administrator(cluster, 'paused');
  await usePauseAll(paused);
  await hashed();
  await paused.client.queues.resumeAll();
  await paused.client.close();
  for (const use of [useRetentions, useBulkRetries, evictByCount]) await use(admin, hashed);
  await useBackoffs(cluster, hashed);
  await evictBySize(cluster, admin, hashed);
  await useReservations(cluster);
  await useUndelivered(cluster, hashed);
  await interruptPoll(cluster, client);
  await ignoreAssignment(cluster);
  const note = NoteBackupRequest.fromPartial({
    completeAt: { seconds: Math.floor(Date.now() / 1_000) - 60 },
  });
  for (const continuous of [false, true])
    await rawCall(admin.endpoint, BackupServiceService.noteBackup, { ...note, continuous }, WAIT_MS, ADMIN);
  await client.queues.resumeRestored();
  await hashed();
  const backfilling = await useTimings(admin);
  await hashed();
  await client.schedules.pause(backfilling);
  for (const secret of Object.keys(await useAccess(admin))) await callerOf(cluster, secret);
  await client.access.grant({ principal: 'group:oncall', role: 'operator' });
  await client.access.grant({ principal: 'group:graphs', role: 'monitor' });
  const oncall = cluster.client({ namespace: admin.namespace, as: { token: jwt } });
  await oncall.queues.pause('timed');
  await oncall.close();
  await client.access.setEnforced(true);
  // The change of a schedule by a caller with only some functions has its own command.
  const { function: fn } = await client.schedules.get(backfilling);
  await client.access.grant({
    principal: 'anonymous',
    role: 'operator',
    namespace: admin.namespace,
    function: fn,
  });
  const limited = cluster.client({ namespace: admin.namespace });
  await limited.schedules.pause(backfilling).finally(() => limited.close());
  await hashed();
  await client.access.setEnforced(false);

  const worker = new Worker({ endpoints: cluster.endpoints, namespace: admin.namespace, name: 'changing' });
  await worker.handle('first', () => 'r'.repeat(7_000)).start();
  await client.run('first').result;
  worker.handle('second', () => 'done', { concurrency: 2, runTimeoutMs: 60_000 }).unhandle('first');
  worker.setConcurrency(5);
  await client.run('second').result;
  await worker.stop();

  // The leader removes unused functions when their number approaches the limit.
  const settings = await client.cluster.getSettings();
  const { jobId } = await client.submit('unused');
  await client.cancel(jobId);
  await client.delete(jobId);
  await client.cluster.changeSettings({ functionsMax: 1 });
  await until(WAIT_MS, async () => (await client.queues.list()).every((one) => one.function !== 'unused'));
  await client.cluster.changeSettings(settings);
  await hashed();

  // Of the two nodes that remain, one becomes a learner. Its promotion needs no snapshot.
  await client.cluster.remove(['n3']);
  await cluster.node('n3').end('SIGKILL');
  for (const { name, role } of (await client.cluster.get()).nodes)
    if (role === 'learner') await client.cluster.promote(name);
  await crowdMemory(cluster);
  await client.close();
}
