import { describe } from 'vitest';
import { createConsensus, messageFromWire, messageToWire } from '../../../../src/cluster/consensus/index.js';
import type { ConsensusOptions } from '../../../../src/cluster/consensus/types.js';
import { conformance } from './conformance.js';

const codec = { toWire: messageToWire, fromWire: messageFromWire };

describe('consensus on the Raft library', () => {
  conformance(createConsensus, codec);
});

describe('consensus on the Raft library, without applied entries in memory', () => {
  const forgetful = ({ archive, ...options }: ConsensusOptions) =>
    createConsensus({ ...options, archive: { ...archive!, keepBytes: 0 } });
  conformance(forgetful, codec);
});
