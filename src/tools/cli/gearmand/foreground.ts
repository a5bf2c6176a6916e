import type { Run } from '../../../sdk/client/index.js';
import { PACKET_TYPE } from '../../../server/api/gearman/packets.js';
import { INVALID_RESULT_TYPE } from '../../../shared/common/invalid-result.js';
import type { GearmandConnection } from './connection.js';

/** Forwards data, progress and outcome of a job to the client of the gearmand. Rejects if the job cannot be followed. */
export async function relayForeground(
  run: Run,
  handle: string,
  link: Pick<GearmandConnection, 'send'>,
  signal: AbortSignal,
): Promise<void> {
  for await (const event of run) {
    if (signal.aborted) break;
    if (event.type === 'data') {
      link.send(PACKET_TYPE.WORK_DATA, [handle, event.chunk]);
    } else if (event.type === 'progress') {
      if (event.message !== '') link.send(PACKET_TYPE.WORK_WARNING, [handle, event.message]);
      link.send(PACKET_TYPE.WORK_STATUS, [handle, String(event.numerator), String(event.denominator)]);
    } else if (event.type === 'ended' && event.state !== 'succeeded') {
      link.send(PACKET_TYPE.WORK_FAIL, [handle]);
      return;
    }
  }
  const result = await run.result;
  if (result.contentType === INVALID_RESULT_TYPE) link.send(PACKET_TYPE.WORK_FAIL, [handle]);
  else link.send(PACKET_TYPE.WORK_COMPLETE, [handle, await result.bytes()]);
}
