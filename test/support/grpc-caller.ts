import {
  createFileRegistry,
  type DescMethod,
  fromBinary,
  fromJson,
  type JsonObject,
  toBinary,
  toJson,
} from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { FILE_DESCRIPTOR_SET } from '../../proto/gen/descriptors.js';
import { ErrorInfo } from '../../proto/gen/google/rpc/error_details.js';
import { Status } from '../../proto/gen/google/rpc/status.js';

const registry = createFileRegistry(
  fromBinary(FileDescriptorSetSchema, Buffer.from(FILE_DESCRIPTOR_SET, 'base64')),
);

/** All methods of the protos, by names such as `JobService/GetJob` and `grpc.health.v1.Health/Check`. */
export const METHODS: ReadonlyMap<string, DescMethod> = new Map(
  [...registry.files]
    .flatMap((file) => file.services.flatMap((service) => service.methods))
    .map((method) => [`${method.parent.typeName.replace('gearmesh.v1.', '')}/${method.name}`, method]),
);

/** Texts are PEM. Without `ca`, the connection uses plain text. */
export interface CallerOptions {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly token?: string;
}

/** Final status of a call. */
export interface Ending {
  /** Reason of the error, or the name of the gRPC status if the call has no details, for example `OK`. */
  readonly code: string;
  readonly message: string;
  readonly outcome?: string | undefined;
}

export interface OpenCall {
  readonly stream: ClientDuplexStream<JsonObject, JsonObject>;
  /** The first response; null if the call ends without one. */
  readonly first: Promise<JsonObject | null>;
  readonly responses: readonly JsonObject[];
  readonly ended: Promise<Ending>;
}

function endingOf({ code, details: message, metadata }: StatusObject): Ending {
  const [bytes] = metadata.get('grpc-status-details-bin');
  if (bytes === undefined) return { code: status[code], message };
  const info = ErrorInfo.decode(Status.decode(bytes as Buffer).details[0]!.value);
  return { code: info.reason, message, outcome: info.metadata.outcome };
}

/** Calls any method without the SDK, on a connection of its own. Messages are in the JSON form of protobuf. */
export class GrpcCaller {
  /** Token for the next calls. */
  token: string | undefined;
  readonly #client: Client;

  constructor(address: string, { ca, cert, key, token }: CallerOptions = {}) {
    this.token = token;
    const [roots, ownKey, ownCert] = [ca, key, cert].map((pem) =>
      pem === undefined ? null : Buffer.from(pem),
    );
    const security =
      ca === undefined ? credentials.createInsecure() : credentials.createSsl(roots, ownKey, ownCert);
    this.#client = new Client(address, security, {
      'grpc.use_local_subchannel_pool': 1,
      // An IP address is not a valid server name in TLS.
      'grpc.ssl_target_name_override': 'localhost',
    });
  }

  /** Starts a call and sends `request` unless it is null. A stream of requests stays open. */
  open(name: string, request: JsonObject | null): OpenCall {
    const { parent, input, output, proto } = METHODS.get(name)!;
    const metadata = new Metadata();
    if (this.token !== undefined) metadata.set('authorization', `Bearer ${this.token}`);
    const stream = this.#client.makeBidiStreamRequest<JsonObject, JsonObject>(
      `/${parent.typeName}/${proto.name}`,
      (json) => Buffer.from(toBinary(input, fromJson(input, json))),
      (bytes) => toJson(output, fromBinary(output, bytes), { registry }) as JsonObject,
      metadata,
    );
    const responses: JsonObject[] = [];
    stream.on('data', (response: JsonObject) => responses.push(response));
    // The event `status` reports the same error.
    stream.on('error', () => {});
    const ended = new Promise<Ending>((resolve) => stream.on('status', (last) => resolve(endingOf(last))));
    const first = new Promise<JsonObject | null>((resolve) => {
      stream.once('data', resolve);
      void ended.then(() => resolve(null));
    });
    if (request !== null) stream.write(request);
    if (request !== null && !proto.clientStreaming) stream.end();
    return { stream, first, responses, ended };
  }

  /** Returns the response of a unary call. Rejects with an error that has the fields of `Ending`. */
  async call<A = JsonObject>(name: string, request: JsonObject = {}): Promise<A> {
    const { first, ended } = this.open(name, request);
    const ending = await ended;
    if (ending.code !== 'OK') throw Object.assign(new Error(), ending);
    return (await first) as A;
  }

  close(): void {
    this.#client.close();
  }
}
