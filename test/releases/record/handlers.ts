import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineJob } from '../../../src/sdk/client/index.js';
import { CHATS, DESK, LANGUAGES, TIME, WAITS, waitsIn, withWorker } from '../../support/releases/handlers.js';
import { DATA, prepareAdministered, SMALL_FILES } from '../../support/releases/recorded.js';
import { packNodes } from './directories.js';
import { CHECKOUT } from './program.js';

/** Records a node on which the durable handlers in `folder`, run with the SDKs of the release, wait in each kind of step. */
export async function recordHandlers(program: string, folder: string): Promise<void> {
  const cluster = await prepareAdministered({ nodes: 1, program, flags: SMALL_FILES });
  await cluster.launch();
  try {
    for (const language of LANGUAGES) {
      const client = cluster.client({ namespace: language });
      await withWorker(folder, language, CHECKOUT, cluster.endpoints[0]!, async () => {
        await client.limits.set('packers', { functions: ['pack'], running: 1, pauseMs: 365 * 86_400_000 });
        for (const name of WAITS) {
          const { jobId } = await client.submit(defineJob<string>('order'), name, { uniqueKey: name });
          if (name !== 'approval') await client.signal(jobId, 'approval', 'early');
          await waitsIn(client, jobId, name);
        }
        for (const uniqueKey of CHATS) {
          const { jobId } = await client.submit(defineJob<string[]>('chat'), [], { uniqueKey });
          await client.send(jobId, 'said', 'read', { id: 'first' });
          await waitsIn(client, jobId, 'go');
          for (const text of ['unread', 'long'.repeat(100_000)]) await client.send(jobId, 'said', text);
        }
        const { jobId } = await client.submit(DESK.function, 'first', { uniqueKey: DESK.uniqueKey });
        const ask = (id: string) => client.sendOrStart({ ...DESK, payload: 'next' }, 'asked', id, { id });
        await waitsIn(client, jobId, 'search');
        await ask('read');
        await waitsIn(client, jobId, 'stop');
        await ask('unread');
      }).finally(() => client.close());
    }
    await cluster.nodes[0]!.end('SIGKILL');
    writeFileSync(join(folder, TIME), new Date().toISOString());
    writeFileSync(join(folder, DATA), packNodes(cluster.directory));
  } finally {
    await cluster.remove();
  }
}
