/** grpc-js can connect a channel after it was closed, and then keeps that connection for good. These functions prevent that. */
import { setImmediate } from 'node:timers';
import { type Client, connectivityState } from '@grpc/grpc-js';

export function isReady(client: Client): boolean {
  return client.getChannel().getConnectivityState(false) === connectivityState.READY;
}

export function isClosed(client: Client): boolean {
  return client.getChannel().getConnectivityState(false) === connectivityState.SHUTDOWN;
}

/** Makes the channel connect, unless it is closed. Returns its state. */
export function tryToConnect(client: Client): connectivityState {
  return client.getChannel().getConnectivityState(!isClosed(client));
}

/** Connects the channel, and then calls `ready`. Ends without a call if the channel is closed first. */
export function whenReady(client: Client, ready: () => void): void {
  const state = tryToConnect(client);
  if (state === connectivityState.READY) ready();
  else if (state !== connectivityState.SHUTDOWN)
    client.getChannel().watchConnectivityState(state, Infinity, () => whenReady(client, ready));
}

export function closeChannel(client: Client): void {
  client.close();
  // A channel that has just begun to connect gets its IP address in the next turn, and that opens it again.
  setImmediate(() => client.close());
}
