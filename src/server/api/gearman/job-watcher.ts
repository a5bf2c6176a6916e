import type { JobEventKindForWatchers, JobWatcher } from '../../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../../cluster/state/errors.js';
import type { JobView } from '../../../cluster/state/types.js';
import { gearmanHandle } from '../../../shared/base/gearman-handle.js';
import { invalidResultText } from '../../../shared/common/invalid-result.js';
import type { Outgoing } from './out-queue.js';
import { PACKET_TYPE, response, responseHead } from './packets.js';

/** Error codes that do not stem from an exception of the worker. Clients get WORK_FAIL for them. */
const NO_EXCEPTION: ReadonlySet<string> = new Set([
  'WORK_FAIL',
  'TIMEOUT',
  'LEASE_LOST',
  'WORKER_LOST',
  'INTERRUPTED',
  'EXPIRED',
  'CANCELLED',
]);

/** Codes with which the cluster cancels a job. In a failed job, such a code stems from the worker. */
const CANCELLED_BY_CLUSTER: ReadonlySet<string> = new Set(['SKIPPED', 'NOT_NEEDED', 'SUPERSEDED']);

function isException(state: JobView['state'], code: string): boolean {
  return !NO_EXCEPTION.has(code) && !(state === 'cancelled' && CANCELLED_BY_CLUSTER.has(code));
}

export interface JobWatcherPort {
  /** True if the client has requested WORK_EXCEPTION packets. */
  readonly exceptions: boolean;
  send(out: Outgoing): void;
  /** The job has ended. No more packets follow. */
  ended(): void;
  /** This node can no longer follow the job. The client must connect to another node. */
  unavailable(error: GearmeshError): void;
}

/** Sends the events of a job to a client that waits for it, as Gearman packets. */
export class GearmanJobWatcher implements JobWatcher {
  /** Gearman has no packet for the start of a job, so data and progress need not wait for the `started` event. */
  readonly acceptsEventsBeforeStart = true;
  readonly #handle: string;
  readonly #port: JobWatcherPort;
  #numerator = 0;
  #denominator = 0;

  constructor(cluster: string, seq: number, port: JobWatcherPort) {
    this.#handle = gearmanHandle(cluster, seq);
    this.#port = port;
  }

  state(kind: JobEventKindForWatchers, job: JobView): void {
    if (kind !== 'ended') return;
    const invalid = invalidResultText(job.id, job.resultContentType, job.result);
    if (invalid !== undefined) {
      if (this.#port.exceptions)
        this.#port.send(response(PACKET_TYPE.WORK_EXCEPTION, [this.#handle, invalid]));
      else this.fail();
    } else if (job.state === 'succeeded') {
      const { result, resultBlob: blob } = job;
      if (blob === null) this.#port.send(response(PACKET_TYPE.WORK_COMPLETE, [this.#handle, result]));
      else
        this.#port.send({ head: responseHead(PACKET_TYPE.WORK_COMPLETE, [this.#handle], blob.size), blob });
    } else if (this.#port.exceptions && job.error !== null && isException(job.state, job.error.code)) {
      const { details, message } = job.error;
      this.#port.send(
        response(PACKET_TYPE.WORK_EXCEPTION, [this.#handle, details.length > 0 ? details : message]),
      );
    } else {
      this.fail();
    }
    this.#port.ended();
  }

  /** WORK_STATUS has no field for the message of a progress report, so the message is sent as WORK_WARNING. */
  progress(numerator: number, denominator: number, message: string): void {
    if (message !== '') this.#port.send(response(PACKET_TYPE.WORK_WARNING, [this.#handle, message]));
    const same = numerator === this.#numerator && denominator === this.#denominator;
    if (message !== '' && same) return;
    this.#numerator = numerator;
    this.#denominator = denominator;
    this.#port.send(
      response(PACKET_TYPE.WORK_STATUS, [this.#handle, String(numerator), String(denominator)]),
    );
  }

  data(_attempt: number, _first: number, chunks: readonly Uint8Array[]): void {
    for (const chunk of chunks) this.#port.send(response(PACKET_TYPE.WORK_DATA, [this.#handle, chunk]));
  }

  /** Gearman has no packet for missing data. */
  dataGap(): void {}

  failed(error: GearmeshError): void {
    if (error.code === 'NOT_FOUND') {
      this.fail();
      this.#port.ended();
    } else {
      this.#port.unavailable(error);
    }
  }

  fail(): void {
    this.#port.send(response(PACKET_TYPE.WORK_FAIL, [this.#handle]));
  }
}
