import type { ChannelOptions } from '@grpc/grpc-js';
import { isLoopback } from './addresses.js';

/** Options of all connections. */
export const CHANNEL_OPTIONS: ChannelOptions = {
  // Gives each link its own connection. Otherwise grpc-js shares one HTTP/2 connection between channels.
  'grpc.use_local_subchannel_pool': 1,
  // The server limits the size of messages.
  'grpc.max_receive_message_length': -1,
  'grpc.max_send_message_length': -1,
  // Ends the calls at a frozen or disconnected node within about 4 s, even if no other node is fit.
  'grpc.keepalive_time_ms': 2_000,
  'grpc.keepalive_timeout_ms': 2_000,
  // The SDK must know which calls were sent twice, so the SDK itself retries calls.
  'grpc.enable_retries': 0,
  'grpc.service_config_disable_resolution': 1,
  // Bytes that a node may send per round trip. On a slow line, the answers to other calls wait behind that many.
  'grpc-node.flow_control_window': 512 << 10,
};

/**
 * Returns 1 if the connection may use a proxy. Only `grpc_proxy` is respected: `http_proxy` and `https_proxy` are meant for web
 * traffic, and would send the connections to the cluster through the web proxy too.
 */
export function usesProxy(address: string): 0 | 1 {
  return (process.env.grpc_proxy ?? '') === '' || isLoopback(address) ? 0 : 1;
}
