import { getChannelzHandlers, status } from '@grpc/grpc-js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Channelz } from '../channelz-definition.js';
import type { Handlers } from '../transport/add-service.js';
import type { UnaryHandler } from '../transport/call.js';

/** A channelz handler of grpc-js. All of them are unary and use only the request of their call. */
type LibraryHandler = (
  call: { readonly request: unknown },
  answer: (error: { readonly code: status; readonly details: string } | null, response?: unknown) => void,
) => void;

/** Returns the channelz handlers of grpc-js in the form of the other handlers, so that the same checks apply to them. */
export function channelzHandlers(): Handlers<Channelz> {
  const handlers = Object.entries(getChannelzHandlers()) as [string, LibraryHandler][];
  return Object.fromEntries(handlers.map(([name, handler]) => [name, adapt(handler)])) as Handlers<Channelz>;
}

function adapt(handler: LibraryHandler): UnaryHandler<unknown, unknown> {
  return (_deps, request) =>
    new Promise((resolve, reject) => {
      handler({ request }, (error, response) => {
        if (error === null) resolve(response);
        else
          reject(
            new GearmeshError(error.code === status.NOT_FOUND ? 'NOT_FOUND' : 'INTERNAL', {
              message: error.details,
            }),
          );
      });
    });
}
