/** Adds details to the errors that grpc-js returns without running a handler. */
import { type ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import type { Deps } from '../../common/deps.js';
import { type CallStatus, DETAILS_TRAILER, libraryError, toCallStatus } from '../../common/errors.js';
import type { MethodPermissions } from '../method-permissions.js';
import { claimStatusOf } from './link.js';

type Method = Pick<Parameters<ServerInterceptor>[0], 'requestStream' | 'responseStream'>;

/** Returns the status with its details, and counts its error. `bytesMax` is the limit of the method for a message. */
export function describeLibraryStatus(
  { metrics }: Deps,
  method: Method,
  { code, details = '' }: { readonly code: status; readonly details?: string },
  bytesMax: number,
): CallStatus {
  const error = libraryError(code, details, bytesMax);
  // Earlier messages of a stream in both directions may be applied, and get no answer now.
  const isDuplex = method.requestStream && method.responseStream;
  const described = toCallStatus(isDuplex ? inDoubt(error) : error, code);
  metrics?.error(described.reason);
  return described;
}

export function addErrorDetails(deps: Deps, permissions: MethodPermissions): ServerInterceptor {
  return (method, call) => {
    const sendStatus = call.sendStatus.bind(call);
    let hasFailed = false;
    call.sendStatus = (original) => {
      // After an error, grpc-js sends a second status, which reports that the request message is missing. It is dropped.
      if (hasFailed) return;
      const hasDetails = original.metadata != null && original.metadata.get(DETAILS_TRAILER).length > 0;
      if (original.code === status.OK || hasDetails) {
        sendStatus(original);
        return;
      }
      hasFailed = true;
      const { openMessageBytesMax, messageBytesMax } = deps.limits;
      const bytesMax = permissions.get(method.path) === 'open' ? openMessageBytesMax : messageBytesMax;
      const described = describeLibraryStatus(deps, method, original, bytesMax);
      // Handlers count their calls. They start only after the admission, and after a single request has been read, so a call that
      // fails earlier must be counted here.
      if (claimStatusOf(call)) deps.metrics?.rpc(method.path.slice(1), status[described.code]);
      sendStatus(described);
    };
    // Replacing `sendStatus` on the original call is faster than wrapping the call.
    return call as ServerInterceptingCall;
  };
}
