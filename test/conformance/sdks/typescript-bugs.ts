import type { Edit, Sdk } from '../sdk.js';

const inWorker = (file: string, text: string, replacement = ''): Edit => [
  `src/sdk/worker/${file}.ts`,
  text,
  replacement,
];
const inClient = (file: string, text: string, replacement = ''): Edit => [
  `src/sdk/client/${file}.ts`,
  text,
  replacement,
];

export const TYPESCRIPT_BUGS: Sdk['bugs'] = {
  credit: [inWorker('worker-session', 'this.#concurrency - this.#running.size', 'this.#concurrency')],
  acknowledgement: [
    inWorker(
      'worker-session',
      'this.#starts.add({ running, handler });',
      'void this.#runGearmeshJob({ running, handler });',
    ),
  ],
  'batch-session': [
    inWorker('worker', 'sessions.map((session) => session.start())', '[sessions[0]!.start()]'),
  ],
  'batch-start': [inWorker('running-jobs', 'this.#batcher?.withdraw(running)?.();')],
  'batch-results': [
    inWorker('batch-call', 'values.length !== waiting.length', 'values.length > waiting.length'),
  ],
  'batch-failure': [inWorker('running', '(retryable || this.sharesFailure)', 'retryable')],
  'batch-retries': [inWorker('batcher', 'isExclusive || allowance.isExclusive', 'allowance.isExclusive')],
  'batch-crash': [
    inWorker('batcher', 'const allowance = this.#allowanceOf(running);', 'const allowance = this.#expected;'),
  ],
  'batch-hang': [inWorker('batcher', 'hung - HUNG_MAX', 'hung')],
  'batch-timeout': [inWorker('batcher', 'runTimeoutMs + waitMs + START_MS', 'runTimeoutMs')],
  heartbeat: [inWorker('options', 'heartbeatInterval: toDuration(heartbeatMsOf(options)),')],
  silence: [inWorker('stream', 'if (silent && this.#wasSilent) this.#timeout(why);')],
  outcome: [inWorker('worker-session', 'this.#outcomes.resendAll();')],
  'held-leases': [
    inWorker('worker-session', 'for (const token of this.#outcomes.tokens()) held.push(token);'),
  ],
  reconnect: [inWorker('connection', 'this.#session = { id: welcome', 'this.#session ??= { id: welcome')],
  backoff: [inClient('connection/backoff', 'if (failures < endpoints) return 0;', 'return 0;')],
  redirect: [inWorker('connection', 'if (!mustMove ||', 'if (true ||')],
  'connect-first': [inClient('connection/search', 'closesAt: now + HANDSHAKE_MS', 'closesAt: now + 1_000')],
  'balanced-move': [
    inClient('connection/search', "fitness === 'not-offered' &&", "fitness !== 'pending' &&"),
  ],
  'last-node': [inWorker('connection', 'isSure || ', '')],
  spread: [inClient('connection/search', 'isListed ? 0', 'true ? 0')],
  'idle-worker': [inWorker('connection', "|| 'idle'", '|| true')],
  'cut-off-call': [inWorker('running', 'this.#waits().begin();')],
  'lost-lease': [inWorker('running-jobs', 'running.lose(why);', "running.abort('lease-lost', why);")],
  'lost-session': [inWorker('connection', 'this.#events.sessionLost(); continue;', 'continue;')],
  grace: [inWorker('connection', 'this.#startGrace(stream.receivedAt);')],
  'kept-session': [inWorker('running', "this.abort('lease-lost', CUT_OFF)", 'this.lose(CUT_OFF)')],
  'stalled-resume': [inWorker('connection', 'this.#stream?.isNodeFit', 'false')],
  'slow-line': [inClient('connection/keepalive', 'bytes === this.#checkedBytes && bytes > 0', 'bytes > 0')],
  'second-lease': [
    inWorker('running-jobs', "if (earlier?.live) this.lose(earlier, 'the job was assigned again');"),
  ],
  'hanging-job': [inWorker('running-jobs', 'concurrency - 1', 'concurrency')],
  'stuck-slots': [inWorker('worker-session', 'if (this.stuck > 0) this.#sendQueue.stuck(this.stuck);')],
  cancellation: [
    inWorker(
      'running',
      'this.#abort?.abort(this.aborted);',
      'this.#deactivate(); this.#abort?.abort(this.aborted);',
    ),
  ],
  deadline: [inWorker('worker-session', 'this.#connection.serverNow()', 'Date.now()')],
  stop: [
    inWorker(
      'worker-session',
      "if (this.#phase === 'running') this.#credit.add(1); this.#schedule();",
      'this.#credit.add(1); this.#schedule();',
    ),
  ],
  release: [
    inWorker(
      'worker-session',
      'for (const running of [...this.#running.values()]) this.#releaseJob(running);',
    ),
  ],
  errors: [
    inWorker('running', 'retryable: (retryable || this.sharesFailure) && !cancelled,', 'retryable: false,'),
  ],
  'wrapped-errors': [inWorker('errors', "'cause', 'errors',", "'cause',")],
  exit: [inWorker('thrown', 'retryable: !(isFinal', 'retryable: !(!thrown || isFinal')],
  'late-success': [inWorker('worker-session', '|| mayHaveGivenUp')],
  cost: [inWorker('running', 'cost >= 0', 'cost > 0')],
  steps: [
    inWorker('steps/steps', 'if (step.entry !== undefined) return { value: decodeOwn(step.entry.value) };'),
  ],
  replay: [inWorker('steps/steps', 'sent ?? value', 'value')],
  children: [inWorker('steps/children', '0, 6)', '1, 6)')],
  'not-started': [inWorker('worker-session', 'running.isCalled ? why : NOT_STARTED', 'NOT_STARTED')],
  'second-start': [inWorker('definition-check', 'attempt <= 1', 'true')],
  'failure-handler': [inWorker('definition-check', "&& onFailure === ''")],
  'worker-policy': [inWorker('functions', 'policy: definition && policyOf(definition),')],
  'swallowed-error': [
    inWorker('middleware', "returned !== SKIP || readThrown(error).type !== 'failed'", 'false'),
  ],
  'changed-child': [inWorker('steps/children', 'child?.metadata[HASH]', 'undefined')],
  'changed-value': [['src/shared/model/json.ts', 'if (found?.problem)', 'if (false)']],
  'large-integer': [['src/shared/model/json-integers.ts', 'count === 0', 'true']],
  'invalid-result': [inClient('results/result', 'message === undefined', 'true')],
  'namespace-variable': [inClient('connection/environment', '{ ...options, namespace }', 'options')],
  'rejected-batch': [
    inClient('submission/pipeline', 'if (refused !== null) throw new BatchError(refused, results);'),
  ],
  'empty-condition': [
    inClient('job-list', 'toFilter(options)', 'toFilter({ ...options, key: options.key || undefined })'),
    inClient('job-list', 'checkOptions(options, LIST_OPTIONS);'),
  ],
  'unknown-option': [
    [
      'src/shared/model/known-options.ts',
      'if (rule === undefined) return',
      'if (rule === undefined) continue; if (false) return',
    ],
  ],
  'assigned-payload': [inClient('submission/middleware', 'value !== fixed[field]', 'false')],
  'no-transaction': [inClient('submission/outbox', "'on', true)", "'on', false)")],
  'at-most-once': [
    ['src/shared/model/jobs/convert.ts', 'atMostOnce ? Attempts.AT_MOST_ONCE', 'atMostOnce ? 1'],
  ],
  delays: [inWorker('running', "pausesKey && this.job.key !== '' ? retryAfter : undefined", 'undefined')],
  'rejected-outcome': [inWorker('outcomes', '|| entry.replaced', '|| true')],
  'job-fields': [
    inWorker('job', 'fromTimestamp(assignment.nominalAt)', 'fromTimestamp(assignment.createdAt)'),
  ],
  logs: [inWorker('worker-session', 'running.jobLog?.resend();')],
  checkpoint: [inWorker('checkpoints', '++this.#number', '1')],
  functions: [
    inWorker('worker-session', 'else if (this.#changed) this.#sendQueue.functions(this.#functionList());'),
  ],
  future: [inWorker('running-jobs', " ?? 'the lease was lost';", '; if (why === undefined) return;')],
  expiry: [inWorker('connection', 'redirect?.endpoints.length === 0 &&', 'false &&')],
  'paused-worker': [inWorker('connection', "error.reason === 'SESSION_UNKNOWN' ||")],

  'job-id': [
    inClient(
      'submission/submitter',
      'else this.#queue.putBack(batch);',
      `else {
         for (const job of batch.jobs) job.spec = { ...job.spec, id: this.#host.ids.next() };
         this.#queue.putBack(batch);
       }`,
    ),
  ],
  clock: [inClient('submission/ulid', 'this.#skewMs = skew;')],
  reasons: [inClient('connection/status', "'OUTCOME_UNKNOWN',")],
  'lost-answer': [
    inClient('submission/run', 'this.#job?.ended(error.outcome);', "this.#job?.ended('NOT_APPLIED');"),
  ],
  'foreign-status': [inClient('connection/status', "isMissing ? 'NOT_APPLIED' : 'UNKNOWN'", "'NOT_APPLIED'")],
  'late-answer': [inClient('submission/submitter', 'job.sent();')],
  follow: [inClient('submission/submit-channel', 'this.#detachAll(error ?? endedEarlyError());')],

  json: [inWorker('defined-handler', 'error instanceof MismatchError', 'false')],
  upload: [inClient('payloads/upload', 'isTransient || isRetryable(error) ||', 'isTransient ||')],
  'medium-payload': [inClient('submission/medium', 'job.isMedium = true;')],
  'lowered-limit': [inWorker('outcomes', 'refusal.metadata.limit === INLINE_LIMIT', 'false')],
  download: [inClient('payloads/download', '{ ...target, part, offset }', '{ ...target, part, offset: 0 }')],
  checksum: [inClient('payloads/download', '!hash.digest().equals(sha256)', 'false')],
  environment: [inClient('connection/environment', '|| environment.GEARMESH_NAMESPACE')],
  tls: [
    inClient(
      'connection/tls',
      'createFromSecureContext(this.#context, {',
      'createFromSecureContext(this.#context, { rejectUnauthorized: false,',
    ),
  ],
  'plain-token': [inClient('connection/addresses', "host === 'localhost' ||", 'true ||')],
  rotation: [inClient('connection/credential-files', 'statSync(file.path).isFile()', 'false')],
  refusal: [inWorker('connection', 'if (this.#refusals % endpoints === 0) await this.#pause();')],
  proxy: [inClient('connection/channel-options', "(process.env.grpc_proxy ?? '') === '' ||")],
  'killed-nodes': [inWorker('worker-session', 'held.push(running.leaseToken);')],
  'unfit-node': [inClient('connection/monitor', 'this.#lateMs = fit ?', 'this.#lateMs = true ?')],
  'no-fit-node': [inClient('connection/monitor', "fit ? 'fit' : 'unfit'", "'fit'")],
  'expired-report': [inClient('connection/monitor', 'performance.now() > this.#expiresAt', 'false')],
  'one-address': [inClient('connection/search', 'this.#tried.length < tries', 'false')],
  'stalled-call': [inClient('payloads/upload', 'UPLOAD, repeatable)', 'UPLOAD, false)')],
  'paused-node': [
    inClient('connection/monitor', 'this.#host.overdue(waiting === true);', ';'),
    inClient('connection/channel-options', "'grpc.keepalive_time_ms': 2_000,"),
    inClient('submission/submitter', 'if (stalled) this.#leaveStream(null);'),
  ],
};
