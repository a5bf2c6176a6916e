/**
 * Encrypts fields with JWE and a key for each customer: docs/operating/personal-data.md. It needs the package `jose`, and exchanges
 * jobs with python/encrypted_fields.py.
 *
 *     node dist/examples/encrypted-fields.js work | submit CUSTOMER NAME
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'gearmesh/client';
import { NonRetryableError, Worker } from 'gearmesh/worker';
import { CompactEncrypt, compactDecrypt } from 'jose';

const KEYS = process.env.CUSTOMER_KEYS ?? 'keys';

/** Replace this function to use your store of secrets. Only a key that is certainly gone may end the retries. */
async function keyOf(customer: string): Promise<Uint8Array> {
  if (!/^[\w-]+$/.test(customer))
    throw new NonRetryableError('invalid customer id', { code: 'BAD_CUSTOMER' });
  // A missing key may only be late, as in a volume of Kubernetes, so that job is retried.
  const text = (await readFile(join(KEYS, customer), 'utf8')).trim();
  if (text === 'deleted') throw new NonRetryableError('the key was deleted', { code: 'KEY_DELETED' });
  return Buffer.from(text, 'hex');
}

async function encrypt(customer: string, text: string): Promise<string> {
  return new CompactEncrypt(Buffer.from(text))
    .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
    .encrypt(await keyOf(customer));
}

async function decrypt(customer: string, value: string): Promise<string> {
  const { plaintext } = await compactDecrypt(value, await keyOf(customer), {
    keyManagementAlgorithms: ['dir'],
    contentEncryptionAlgorithms: ['A256GCM'],
  });
  return Buffer.from(plaintext).toString();
}

const [command, customerId = '', plainName = ''] = process.argv.slice(2);
if (command === 'work') {
  const worker = new Worker();
  worker.handle('greet', async (job) => {
    const { customer, name } = job.json<{ customer: string; name: string }>();
    return { greeting: await encrypt(customer, `Hello, ${await decrypt(customer, name)}`) };
  });
  await worker.start();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => worker.stop());
} else if (command === 'submit') {
  const payload = { customer: customerId, name: await encrypt(customerId, plainName) };
  const client = new Client();
  try {
    const { jobId } = await client.submit('greet', payload, { key: customerId });
    const { greeting } = await (await client.watch(jobId).result).json<{ greeting: string }>();
    console.log(await decrypt(customerId, greeting));
  } finally {
    await client.close();
  }
} else {
  console.error('usage: encrypted-fields.js work | submit CUSTOMER NAME');
  process.exitCode = 2;
}
