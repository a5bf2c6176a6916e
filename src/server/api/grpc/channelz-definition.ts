import { getChannelzHandlers, getChannelzServiceDefinition, type MethodDefinition } from '@grpc/grpc-js';

export type Channelz = ReturnType<typeof getChannelzServiceDefinition>;

/** The service of channelz. grpc-js parses its proto only at the first call, because that would slow down each start of a node. */
export const CHANNELZ = Object.fromEntries(
  (Object.keys(getChannelzHandlers()) as (keyof Channelz)[]).map((name) => [name, deferred(name)]),
) as Channelz;

function deferred(name: keyof Channelz): MethodDefinition<unknown, unknown> {
  const parsed = () => getChannelzServiceDefinition()[name] as MethodDefinition<unknown, unknown>;
  return {
    path: `/grpc.channelz.v1.Channelz/${name}`,
    requestStream: false,
    responseStream: false,
    requestSerialize: (request) => parsed().requestSerialize(request),
    requestDeserialize: (bytes) => parsed().requestDeserialize(bytes),
    responseSerialize: (response) => parsed().responseSerialize(response),
    responseDeserialize: (bytes) => parsed().responseDeserialize(bytes),
  };
}
