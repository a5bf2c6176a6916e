import type { Options } from '../options.js';
import { PEERS } from '../peers/index.js';
import type { Peer } from '../peers/peer.js';
import type { Report } from '../report.js';

/**
 * Returns the selected systems that are installed, and reports why the other selected ones are skipped. Throws if a name is
 * unknown.
 */
export async function chosenPeers(wanted: Options['peers'], report: Report): Promise<Peer[]> {
  if (wanted === 'none') return [];
  const names = PEERS.map((peer) => peer.name);
  const unknown = wanted === 'all' ? undefined : wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new Error(`--peers ${unknown}: use all, none, or any of ${names.join(', ')}`);
  }
  const chosen: Peer[] = [];
  for (const peer of PEERS) {
    if (wanted !== 'all' && !wanted.includes(peer.name)) continue;
    const missing = await peer.missing();
    if (missing === null) chosen.push(peer);
    else report.add('peers', `${peer.name}: skipped: ${missing}`, {});
  }
  return chosen;
}
