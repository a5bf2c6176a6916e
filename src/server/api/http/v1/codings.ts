/** Content codings (RFC 9110, 8.4) and transfer codings (RFC 9112, 6.1) of request bodies. */
import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream';
import { createGunzip, createInflate } from 'node:zlib';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { invalid } from '../../common/checks/validate.js';
import { errorReply, type Reply } from './responses.js';

const DECODERS = new Map([
  ['gzip', createGunzip],
  ['x-gzip', createGunzip],
  ['deflate', createInflate],
]);
const ACCEPTED = 'gzip, deflate';

/** Beyond `UNCHECKED_BYTES`, a body may grow by the factor `RATIO_MAX`. This ends a compression bomb early under any size limit. */
const UNCHECKED_BYTES = 64 << 20;
const RATIO_MAX = 100;

/** Returns the content codings of a request in lower case, separated by commas; '' if there is none. */
export function contentCoding({ headers }: IncomingMessage): string {
  const names = headers['content-encoding']?.toLowerCase().split(/[\s,]+/) ?? [];
  return names.filter((name) => name !== '' && name !== 'identity').join();
}

/** Returns the answer to a request whose body the node cannot decode; otherwise null. */
export function codingRefusal(request: IncomingMessage): Reply | null {
  if (!/^(chunked)?$/i.test(request.headers['transfer-encoding'] ?? '')) {
    const error = invalid('Transfer-Encoding', 'must be chunked: use Content-Encoding for compression');
    return { ...errorReply(request, error), status: 501 };
  }
  const coding = contentCoding(request);
  if (coding === '' || DECODERS.has(coding)) return null;
  const { headers, body } = errorReply(request, invalid('Content-Encoding', `must be one of ${ACCEPTED}`));
  return { status: 415, headers: { ...headers, 'Accept-Encoding': ACCEPTED }, body };
}

/** Yields the content of a body that `codingRefusal` has accepted. Decodes only a little more than the caller has read. */
export async function* decode(body: AsyncIterable<Buffer>, coding: string): AsyncIterable<Buffer> {
  const decoder = DECODERS.get(coding)!({ chunkSize: 65_536 });
  const malformed = (problem: string): GearmeshError =>
    invalid('body', `does not match its Content-Encoding ${coding}: ${problem}`);
  let received = 0;
  let size = 0;
  async function* counted(): AsyncIterable<Buffer> {
    for await (const chunk of body) {
      received += chunk.length;
      yield chunk;
    }
  }
  // An error of the body destroys the decoder, and so reaches the loop.
  pipeline(counted, decoder, () => {});
  try {
    for await (const chunk of decoder as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > UNCHECKED_BYTES && size > RATIO_MAX * received) {
        const message = `body grows more than ${RATIO_MAX} times to over ${UNCHECKED_BYTES} bytes: send it without Content-Encoding`;
        throw new GearmeshError('PAYLOAD_TOO_LARGE', { message });
      }
      yield chunk;
    }
  } catch (error) {
    throw error instanceof GearmeshError ? error : malformed((error as Error).message);
  }
  if (decoder.bytesWritten < received) throw malformed('further bytes follow its end');
}
