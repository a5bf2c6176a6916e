import {
  type CallOptions,
  Client,
  credentials,
  Metadata,
  type MethodDefinition,
  type ServiceError,
} from '@grpc/grpc-js';
import { type CompleteJobRequest, WorkerServiceClient } from '../../proto/gen/gearmesh/v1/worker.js';
import { errorOfCall } from '../../src/sdk/client/connection/status.js';
import { TlsSettings } from '../../src/sdk/client/connection/tls.js';
import type { GearmeshError } from '../../src/sdk/client/index.js';
import { BLOBS_HEADER, DOWNLOADS } from '../../src/shared/common/stream-protocol.js';
import type { TestCredentials } from './http-get.js';

/** Returns the arguments for the constructor of a gRPC client. */
export function channelOf(endpoint: string, { tls }: TestCredentials): ConstructorParameters<typeof Client> {
  if (tls === undefined) return [endpoint, credentials.createInsecure()];
  const transport = TlsSettings.of(tls).transport(endpoint, {});
  return [endpoint, transport.credentials, transport.options];
}

interface Caller extends TestCredentials {
  /** True if large content arrives as a reference to its blob. */
  readonly downloads?: boolean;
}

export function headersOf({ token, downloads }: Caller): Metadata {
  const headers = new Metadata();
  if (downloads) headers.set(BLOBS_HEADER, DOWNLOADS);
  if (token !== undefined) headers.set('authorization', `Bearer ${token}`);
  return headers;
}

/** Calls CompleteJob with a plain gRPC client. Resolves with the revision. Rejects with a GearmeshError. */
export async function completeJob(
  endpoint: string,
  o: { jobId: string; leaseToken: number; result: string },
  caller: TestCredentials = {},
): Promise<string> {
  const client = new WorkerServiceClient(...channelOf(endpoint, caller));
  const request: CompleteJobRequest = {
    namespace: '',
    jobId: o.jobId,
    leaseToken: o.leaseToken,
    result: Buffer.from(o.result),
    resultContentType: 'text/plain',
    dataCount: 0,
    resultBlob: undefined,
  };
  try {
    return await new Promise<string>((resolve, reject) => {
      client.completeJob(request, headersOf(caller), (error: ServiceError | null, answer) => {
        if (error === null) resolve(answer!.revision);
        else reject(errorOfCall(error));
      });
    });
  } finally {
    client.close();
  }
}

/**
 * Makes one call with a deadline and a plain gRPC client, without retries. Resolves with all answers. Rejects with a
 * GearmeshError.
 */
export async function rawCall<Q, A>(
  endpoint: string,
  method: MethodDefinition<Q, A>,
  request: Q,
  deadlineMs: number,
  caller: Caller = {},
): Promise<A[]> {
  const client = new Client(...channelOf(endpoint, caller));
  const { path, requestSerialize, responseDeserialize, responseStream } = method;
  const options: CallOptions = { deadline: Date.now() + deadlineMs };
  try {
    return await new Promise<A[]>((resolve, reject) => {
      if (!responseStream) {
        const finish = (error: ServiceError | null, answer?: A): void => {
          if (error === null) resolve([answer!]);
          else reject(errorOfCall(error));
        };
        client.makeUnaryRequest(
          path,
          requestSerialize,
          responseDeserialize,
          request,
          headersOf(caller),
          options,
          finish,
        );
        return;
      }
      const answers: A[] = [];
      client
        .makeServerStreamRequest(
          path,
          requestSerialize,
          responseDeserialize,
          request,
          headersOf(caller),
          options,
        )
        .on('data', (answer: A) => answers.push(answer))
        .on('error', (error: ServiceError) => reject(errorOfCall(error)))
        .on('end', () => resolve(answers));
    });
  } finally {
    client.close();
  }
}

/** Returns the error with which the promise rejects. Throws if it resolves. */
export async function refusal(promise: Promise<unknown>): Promise<GearmeshError> {
  const value = await promise.then(
    (resolved) => ({ resolved }),
    (error: GearmeshError) => error,
  );
  if (value instanceof Error) return value;
  throw new Error(`the call was accepted: ${JSON.stringify(value)}`);
}
