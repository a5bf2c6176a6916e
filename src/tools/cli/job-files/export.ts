import { buffer } from 'node:stream/consumers';
import type { Client, GearmeshError, JobInfo } from '../../../sdk/client/index.js';
import { parseBounded } from '../../../shared/common/bounds.js';
import { exactText } from '../../../shared/common/exact-text.js';
import { jobJson } from '../../../shared/model/json-shapes.js';
import { compact, depthOf } from './json-text.js';

/** Characters and numbers that jq prints in another form than `JSON.stringify`. */
const RESPELLED = /\x7f|\d{16}|\de|0\.0000/;

/** jq 1.6 stops at 256 levels, of which an object takes two. */
const DEPTH_MAX = 100;

/** Yields the jobs with their large payloads and results. Omits a job that is deleted before these are read. */
export async function* wholeJobs(
  client: Client,
  query: NonNullable<Parameters<Client['list']>[0]>,
): AsyncGenerator<JobInfo> {
  for await (const job of client.list({ ...query, view: 'full' })) {
    const whole = await withBlobs(client, job, query.signal);
    if (whole !== null) yield whole;
  }
}

/** Adds the large payload and result to a job. Null if the job is deleted before these are read. */
export async function withBlobs(
  client: Client,
  job: JobInfo,
  signal: AbortSignal | undefined,
): Promise<JobInfo | null> {
  if (job.payloadBlob === undefined && job.resultBlob === undefined) return job;
  const read = async (part: 'payload' | 'result'): Promise<Uint8Array> =>
    job[`${part}Blob`] === undefined ? job[part] : buffer(client.download(job.id, part, { signal }));
  try {
    return { ...job, payload: await read('payload'), result: await read('result') };
  } catch (error) {
    const isMissing = (one: unknown): boolean => (one as GearmeshError).reason === 'NOT_FOUND';
    if (isMissing(error) && (await client.get(job.id, { signal }).then(() => false, isMissing))) return null;
    throw error;
  }
}

/** Returns the JSON of `jobs get`, with the payload and result in full, and without its closing brace. */
export function openLine(job: JobInfo): string {
  const none = new Uint8Array();
  const json = jobJson(
    { ...job, payload: none, payloadBlob: undefined, result: none, resultBlob: undefined },
    true,
  );
  const others = JSON.stringify({ ...json, payload: undefined, result: undefined });
  return `${others.slice(0, -1)},${contentMembers('payload', job.payload)},${contentMembers('result', job.result)}`;
}

/** A JSON object or array appears as such. `payload_exact` has its text, unless every tool would print it in the same way. */
export function contentMembers(name: 'payload' | 'result', content: Uint8Array): string {
  const text = exactText(content);
  if (text === null) return `"${name}_base64":"${Buffer.from(content).toString('base64')}"`;
  const usual = usualForm(text);
  if (usual === undefined) return `"${name}":${JSON.stringify(text)}`;
  if (usual === text && !RESPELLED.test(text)) return `"${name}":${text}`;
  return `"${name}":${compact(text)},"${name}_exact":${JSON.stringify(text)}`;
}

/** Undefined unless the text is a JSON object or array that an import and jq can read. jq stops at half of a character. */
function usualForm(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    const usual = JSON.stringify(parseBounded(text));
    const isTooDeep = text.length > 2 * DEPTH_MAX && depthOf(text) > DEPTH_MAX;
    return isTooDeep || /\\ud[89a-f]/.test(usual) ? undefined : usual;
  } catch {
    return undefined;
  }
}
