import type { ServeFrame, WorkerHello, WorkFrame } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { SessionOutcome, WorkerSession } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { SETTING_BOUNDS } from '../../../../cluster/state/settings/setting-bounds.js';
import type { Timer } from '../../../../shared/base/time/clock.js';
import { Checker } from '../../common/checks/validate.js';
import {
  checkData,
  checkFunctions,
  checkLog,
  checkOutcome,
  checkProgress,
} from '../../common/checks/validate-worker.js';
import { toDuration, toTimestamp } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { toItemStatus } from '../../common/errors.js';
import { HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN } from '../../common/limits.js';
import { SDK_PREFIX } from '../../common/whole-content.js';
import { type Duplex, shuttingDownError } from '../transport/call.js';
import { ServeFrames } from './serve-frames.js';
import { WorkPort } from './work-port.js';

/** Number of heartbeat intervals without a byte after which a worker counts as lost. */
const HEARTBEATS_MISSED_MAX = 3;
const STUCK_SLOTS_MAX = 1_000_000;

/**
 * Serves one Work stream.
 *
 *     hello ──▶ opening ──(session opened)──▶ open ──(goodbye)──▶ leaving ──▶ ended
 *                  └───────────┴──(connection lost, heartbeats missing, or error)──▶ ended: the session is detached
 */
export function work(deps: Deps, duplex: Duplex<WorkFrame, ServeFrame>): void {
  if (deps.draining.aborted) duplex.fail(shuttingDownError());
  else new WorkStream(deps, duplex).start();
}

class WorkStream {
  readonly #deps: Deps;
  readonly #duplex: Duplex<WorkFrame, ServeFrame>;
  readonly #port: WorkPort;
  readonly #checker = new Checker();
  #state: 'hello' | 'opening' | 'open' | 'leaving' | 'ended' = 'hello';
  #session: WorkerSession | null = null;
  #heartbeat: Timer | null = null;
  /** Interval between the heartbeats of the worker, milliseconds. The worker can set it in its hello. */
  #workerIntervalMs: number;
  #activeMs = 0;
  /** Limit for data chunks in the welcome, bytes. It stays valid, because the worker is not notified of a lower one. */
  #chunkBytesMax = 0;
  /** Leases from earlier streams. Their chunks may have been queued under any earlier limit. */
  #resumedTokens: ReadonlySet<number> = new Set();

  constructor(deps: Deps, duplex: Duplex<WorkFrame, ServeFrame>) {
    this.#deps = deps;
    this.#duplex = duplex;
    this.#port = new WorkPort(deps, duplex);
    this.#workerIntervalMs = deps.limits.heartbeatMs;
  }

  start(): void {
    this.#noteActivity();
    this.#duplex.onBytes(() => this.#noteActivity());
    this.#duplex.onEnd(() => this.#ended());
    this.#duplex.listen(
      (frame) => this.#receive(frame),
      () => this.#duplex.end(),
    );
    this.#scheduleHeartbeat();
  }

  /** Returns a promise if the frame has outcomes. It resolves with their answer. */
  #receive(frame: WorkFrame): Promise<void> | undefined {
    if (this.#state === 'hello') {
      if (frame.hello === undefined) throw this.#invalid('hello', 'is required in the first frame');
      this.#open(frame.hello, frame);
      return undefined;
    }
    if (frame.hello !== undefined) throw this.#invalid('hello', 'may only be in the first frame');
    if (this.#state === 'open') this.#process(frame, this.#session!);
    return frame.outcomes.length > 0 ? this.#port.latestAnswer : undefined;
  }

  #invalid(field: string, description: string): GearmeshError {
    this.#checker.add(field, description);
    return this.#checker.takeError()!;
  }

  /** Opens or resumes the session. The stream is not read until the session is open. */
  #open(hello: WorkerHello, frame: WorkFrame): void {
    const opening = this.#requestSession(hello);
    this.#state = 'opening';
    this.#duplex.pause();
    opening.then(
      (session) => this.#opened(session, hello, frame),
      (error: unknown) => this.#duplex.fail(error),
    );
  }

  #requestSession(hello: WorkerHello): Promise<WorkerSession> {
    const checker = this.#checker;
    checker.within('hello');
    checker.optionalName('sdk_name', hello.sdkName);
    checker.optionalName('sdk_version', hello.sdkVersion);
    this.#port.downloads ||= hello.sdkName.startsWith(SDK_PREFIX);
    const defaultMs = this.#deps.limits.heartbeatMs;
    this.#workerIntervalMs = checker.duration(
      'heartbeat_interval',
      hello.heartbeatInterval,
      HEARTBEAT_MS_MIN,
      HEARTBEAT_MS_MAX,
      defaultMs,
    );
    this.#port.silenceMaxMs = HEARTBEATS_MISSED_MAX * this.#workerIntervalMs;
    const resume = hello.resume;
    if (resume !== undefined) {
      checker.within('hello.resume');
      checker.token('session_id', resume.sessionId);
      checker.within('');
      checker.throwIfInvalid();
      return this.#deps.api.attachSession(
        { session: resume.sessionId, secret: resume.secret, heldTokens: resume.heldTokens },
        this.#port,
      );
    }
    const namespace = checker.namespace('namespace', hello.namespace);
    const name = checker.name('worker_name', hello.workerName);
    const host = checker.optionalName('host', hello.host);
    const functions = checkFunctions(checker, 'hello.functions', hello.functions, this.#deps.api);
    checker.throwIfInvalid();
    // The credit follows the welcome. A worker that leaves this node earlier cannot resume the session, whose jobs would wait.
    return this.#deps.api.openSession(
      { namespace, name, host, functions, resumable: !hello.ephemeral, credit: 0 },
      this.#port,
    );
  }

  #opened(session: WorkerSession, hello: WorkerHello, frame: WorkFrame): void {
    this.#session = session;
    // The stream ended while the session was being opened.
    if (this.#duplex.isEnded) {
      session.detach();
      return;
    }
    this.#state = 'open';
    const { api, limits } = this.#deps;
    const settings = api.settings();
    this.#chunkBytesMax = settings.payloadBytesMax;
    this.#resumedTokens = new Set(hello.resume?.heldTokens);
    this.#port.start(session, {
      sessionId: session.id,
      secret: session.secret,
      node: api.name,
      cluster: api.clusterName,
      heartbeatInterval: toDuration(limits.heartbeatMs),
      sessionGrace: toDuration(session.graceMs),
      limits: {
        payloadBytesMax: settings.payloadBytesMax,
        creditsMax: settings.creditsPerSessionMax,
        functionsMax: settings.functionsPerSessionMax,
        frameBytesMax: limits.messageBytesMax,
        blobBytesMax: settings.blobBytesMax,
        journalBytesMax: api.settings().journalBytesMax,
      },
      serverTime: toTimestamp(api.wallMs()),
    });
    this.#duplex.resume();
    this.#port.guard(() => this.#process(frame, session));
  }

  /** Processes the parts of a frame in the required order, for example the data of a job before its outcome. */
  #process(frame: WorkFrame, session: WorkerSession): void {
    const checker = this.#checker;
    const settings = this.#deps.api.settings();
    if (frame.acks.length > 0) {
      session.ack(frame.acks);
      this.#port.progressed();
    }
    for (const [i, progress] of frame.progress.entries()) {
      checker.within('progress', i);
      const { numerator, denominator, message } = checkProgress(checker, progress);
      checker.throwIfInvalid();
      session.progress(progress.leaseToken, numerator, denominator, message);
    }
    for (const [i, data] of frame.data.entries()) {
      checker.within('data', i);
      const earlierMax = this.#resumedTokens.has(data.leaseToken)
        ? SETTING_BOUNDS.payloadBytesMax.max
        : this.#chunkBytesMax;
      checkData(checker, data, { payloadBytesMax: Math.max(earlierMax, settings.payloadBytesMax) });
      checker.throwIfInvalid();
      session.data(data.leaseToken, data.first, data.chunks);
    }
    for (const [i, log] of frame.logs.entries()) {
      checker.within('logs', i);
      const { token, offset, text } = checkLog(checker, log);
      checker.throwIfInvalid();
      session.log(token, offset, text);
    }
    if (frame.stuckSlots !== undefined) {
      checker.within('');
      checker.count('stuck_slots', frame.stuckSlots, 0, STUCK_SLOTS_MAX);
      checker.throwIfInvalid();
      session.stuck(frame.stuckSlots);
    }
    if (frame.functionsChanged !== undefined) {
      const field = 'functions_changed.functions';
      const functions = checkFunctions(checker, field, frame.functionsChanged.functions, this.#deps.api);
      checker.throwIfInvalid();
      session.changeFunctions(functions).catch((error: unknown) => this.#duplex.fail(error));
    }
    if (frame.outcomes.length > 0) this.#outcomes(frame, session);
    else this.#port.credit(frame.credit);
    if (frame.goodbye !== undefined) this.#closeSession(session);
  }

  /** Passes all outcomes of a frame and its credit to the session with one call. */
  #outcomes(frame: WorkFrame, session: WorkerSession): void {
    const settings = this.#deps.api.settings();
    const valid: SessionOutcome[] = [];
    this.#port.expectResults(frame.outcomes.length);
    for (const [i, outcome] of frame.outcomes.entries()) {
      this.#checker.within('outcomes', i);
      const checked = checkOutcome(this.#checker, outcome, settings);
      if (checked instanceof GearmeshError) this.#rejectOutcome(outcome.leaseToken, checked);
      else valid.push(checked);
    }
    if (valid.length === 0) {
      this.#port.credit(frame.credit);
      return;
    }
    this.#port.answerOutcomes(session.settle(valid, this.#port.creditWithOutcomes(frame.credit)), valid);
  }

  #rejectOutcome(token: number, error: GearmeshError): void {
    this.#port.outcomeResult({ leaseToken: token, revision: '', error: toItemStatus(this.#deps, error) });
  }

  #closeSession(session: WorkerSession): void {
    this.#state = 'leaving';
    session.close().then(
      () => this.#port.endWhenSent(),
      (error: unknown) => this.#duplex.fail(error),
    );
  }

  #noteActivity(): void {
    this.#port.activity++;
    this.#activeMs = this.#deps.clock.monotonicMs();
  }

  /** Sends heartbeats, and ends the stream if the heartbeats of the worker are missing. */
  #scheduleHeartbeat(): void {
    const intervalMs = Math.min(this.#deps.limits.heartbeatMs, this.#workerIntervalMs);
    const dueMs = this.#deps.clock.monotonicMs() + intervalMs;
    this.#heartbeat = this.#deps.clock.setTimer(intervalMs, () => {
      if (this.#state === 'ended') return;
      // While the stream is not read, heartbeats of the worker do not arrive here. Node.js reads no socket that is full.
      if (this.#port.blocked || this.#duplex.isHeld || this.#state === 'opening') this.#noteActivity();
      const nowMs = this.#deps.clock.monotonicMs();
      // The same holds while this process is stalled.
      this.#activeMs = Math.min(nowMs, this.#activeMs + nowMs - dueMs);
      const silentMs = nowMs - this.#activeMs;
      if (silentMs > HEARTBEATS_MISSED_MAX * this.#workerIntervalMs) {
        const message = `no heartbeat for ${Math.round(silentMs)} ms`;
        this.#duplex.fail(new GearmeshError('CANCELLED', { message }));
        return;
      }
      if (this.#state === 'open') this.#port.heartbeat(ServeFrames.heartbeat());
      if (!this.#duplex.isEnded) this.#scheduleHeartbeat();
    });
  }

  #ended(): void {
    const wasOpen = this.#state === 'open';
    this.#state = 'ended';
    this.#heartbeat?.cancel();
    this.#port.stop();
    if (wasOpen && !this.#port.sessionClosed) this.#session?.detach();
  }
}
