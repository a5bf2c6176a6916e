import type { FitnessServiceService } from '../../../proto/gen/gearmesh/v1/fitness.js';
import type { Timer } from '../../base/clock.js';
import type { Handlers } from './add-service.js';
import { shuttingDownError } from './call.js';
import { toDuration } from './time.js';

const INTERVAL_MS_MIN = 250;
/** Limit for all streams of a node together. It bounds the CPU time that idle workers cost. */
const REPORTS_PER_SECOND = 2_000;
/**
 * Checks per interval while the node is not fit. After an election, a client must get the report of its own node about as soon
 * as that of another node, or it would move.
 */
const CHECKS_WHILE_UNFIT = 5;

/** Returns the handlers for one server. Each stream has its own timer, so that the reports are spread over the interval. */
export function fitnessHandlers(): Handlers<typeof FitnessServiceService> {
  let streams = 0;
  return {
    watchFitness({ api, clock, draining }, _request, out) {
      let timer: Timer | undefined;
      let dueMs = 0;
      const check = (): void => {
        if (draining.aborted) out.fail(shuttingDownError());
        if (out.isEnded) return;
        const fit = api.isFit;
        const intervalMs = Math.max(INTERVAL_MS_MIN, (1_000 * streams) / REPORTS_PER_SECOND);
        if ((fit || clock.monotonicMs() >= dueMs) && out.waitingBytes === 0) {
          dueMs = clock.monotonicMs() + intervalMs - intervalMs / CHECKS_WHILE_UNFIT;
          out.send({ fit, interval: toDuration(intervalMs) });
        }
        timer = clock.setTimer(fit ? intervalMs : intervalMs / CHECKS_WHILE_UNFIT, check);
      };
      streams++;
      out.onEnd(() => {
        streams--;
        timer?.cancel();
      });
      check();
    },
  };
}
