// Loaded into a node before its own code (`node --import`). It makes outgoing connections use the local address CHAOS_DIAL_FROM,
// by which a proxy identifies the node.
import net from 'node:net';

const from = process.env.CHAOS_DIAL_FROM ?? '';

if (from !== '') {
  const { connect } = net.Socket.prototype;
  net.Socket.prototype.connect = function (...args) {
    const options = Array.isArray(args[0]) ? args[0][0] : args[0];
    if (typeof options === 'object' && options !== null && options.path === undefined) {
      options.localAddress ??= from;
    }
    return connect.apply(this, args);
  };
}
