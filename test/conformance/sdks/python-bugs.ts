import type { Edit } from '../sdk.js';

const edit =
  (module: string) =>
  (text: string, replacement: string): Edit => [`sdk/python/src/gearmesh/${module}.py`, text, replacement];

const codec = edit('_codec');
const connection = edit('_worker/connection');
const context = edit('_context');
const monitor = edit('_monitor');
const outcomes = edit('_worker/outcomes');
const payloads = edit('_payloads');
const search = edit('_search');
const session = edit('_worker/session');
const settings = edit('_settings');
const submit = edit('_submit');
const transport = edit('_transport');
const worker = edit('_worker/worker');

export const PYTHON_BUGS: Record<string, readonly Edit[]> = {
  credit: [session('sum(lease.has_slot for lease in self.running.values())', '0')],
  acknowledgement: [
    connection(
      'had_data = bool(send_queue.data)',
      'had_data = session.start(send_queue.acks) or send_queue.acks.clear()',
    ),
  ],
  heartbeat: [
    worker('heartbeat_interval=duration("heartbeat_interval", self._heartbeat_seconds),', 'ephemeral=False,'),
  ],
  silence: [connection('now - stream.received_at > stream.silence_max', 'False')],
  outcome: [session('self.unanswered.values() if lease.outcome)', 'self.unanswered.values() if False)')],
  'held-leases': [session('held = [*live, *self.unanswered.values()]', 'held = live')],
  reconnect: [session('self.welcome = welcome', 'self.welcome = self.welcome or welcome')],
  backoff: [connection('pause = backoff(failures, count)', 'pause = 0')],
  redirect: [connection('elif frame.HasField("redirect") or (', 'elif False and (')],
  'connect-first': [search('now + HANDSHAKE_SECONDS', 'now + 1')],
  'balanced-move': [search('fitness == "not-offered" and', 'fitness != "pending" and')],
  'last-node': [connection('is_sure or not', 'not')],
  spread: [search('chance.choice(choices)', 'choices[0]')],
  'idle-worker': [connection(', is_idle=self._is_idle', '')],
  'cut-off-call': [context('stop = Stop(self._interrupted())', 'stop = Stop()')],
  'lost-lease': [session('if lease.is_live and outcome is not None:', 'if outcome is not None:')],
  'lost-session': [session('self.lose_all(why)', 'pass')],
  grace: [connection('now >= self._grace_ends_at', 'False')],
  'kept-session': [connection('session.doubt_all()', 'session.lose_all("")')],
  cancellation: [session('for cancel in frame.cancels:', 'for cancel in []:')],
  deadline: [session('- self._transport.now()', '- time.time()')],
  stop: [session('self.is_stopping = True', 'pass')],
  release: [
    session('self._report(lease, outcomes.released(lease.job, lease.is_started))', 'lease.is_live = False'),
  ],
  errors: [outcomes('retryable = permanent is None', 'retryable = True')],
  'wrapped-errors': [edit('_errors')(', error.__cause__]', ']')],
  exit: [outcomes('retryable = permanent is None', 'retryable = isinstance(error, Exception)')],
  'late-success': [edit('_worker/runner')('ctx._check_return()', 'ctx.check()')],
  cost: [edit('_worker/runner')('if ctx.cost is not None:', 'if ctx.cost:')],
  steps: [edit('_steps/action')('replay.journal.stored.get(name)', 'None')],
  replay: [edit('_steps/steps')('sent.get(entry.signal, entry.value)', 'entry.value')],
  children: [edit('_steps/children')('digest[6:16]', 'digest[:10]')],
  'not-started': [outcomes('"" if has_started else "NOT_STARTED"', '"NOT_STARTED"')],
  'changed-child': [edit('_steps/children')('if -1 not in places:', 'if True:')],
  'swallowed-error': [
    edit('_worker/runner')(
      'except BaseException as error:\n            outcome = raised(ctx, error)\n        self._finish(ctx, outcome)\n\n    def _call',
      'except BaseException:\n            outcome = completed(ctx, self._definitions[ctx.function], b"")\n        self._finish(ctx, outcome)\n\n    def _call',
    ),
  ],
  'second-start': [session('job.attempt > 1', 'False')],
  'failure-handler': [edit('_policy')('any(given) or on_failure', 'any(given)')],
  'worker-policy': [worker('policy=definition.policy.wire,', '')],
  'rejected-batch': [edit('_function')('error.results = [', 'return [')],
  'empty-condition': [edit('_listing')('in given.items()}', 'in given.items() if value}')],
  'unknown-option': [edit('_options')('if name not in Options.__annotations__:', 'if False:')],
  'no-transaction': [edit('_outbox')('f"LOCK TABLE {table} IN ROW EXCLUSIVE MODE"', '"SELECT 1"')],
  'at-most-once': [edit('_options')('common_pb2.ATTEMPTS_AT_MOST_ONCE', '1')],
  delays: [outcomes('if control.pause_key and job.key:', 'if False:')],
  'rejected-outcome': [session('lease.repairs > _REPAIRS_MAX', 'True')],
  'job-fields': [context('to_datetime(self._assignment.nominal_at)', 'None')],
  logs: [session('lease.log.sent = 0', 'pass')],
  checkpoint: [context('self._saves + 1', '1')],
  functions: [session('self._has_changed_functions = True', 'pass')],
  future: [session('_LOST_MESSAGES.get(lost.reason, "the lease was lost")', '_LOST_MESSAGES[lost.reason]')],
  expiry: [connection('while not self._renew(stream, level):', 'while False:')],
  'hanging-job': [session('self._slots - 1', 'self._slots // 2')],
  'stuck-slots': [
    session('send_queue.sent_credit = send_queue.sent_stuck = 0', 'send_queue.sent_credit = 0'),
  ],
  'paused-worker': [
    session('self.lose_all(why)', 'pass'),
    session('self._lose(earlier, "the job was assigned again")', 'pass'),
    connection('now >= self._grace_ends_at', 'False'),
  ],

  'job-id': [submit('job._spec.id = ulid', 'pass')],
  clock: [submit('transport.observe(response.server_time)', 'pass')],
  reasons: [edit('_status')('"OUTCOME_UNKNOWN",', '"WRONG_STATE",')],
  'lost-answer': [edit('_transport')('(self.in_doubt or error.in_doubt)', 'error.in_doubt')],
  'foreign-status': [edit('_status')('else "OTHER", in_doubt=True', 'else "OTHER"')],
  'late-answer': [edit('_status')('"TIMED_OUT", in_doubt=True', '"TIMED_OUT"')],
  follow: [edit('_run')('yield from watch(transport, job_id, deadline, stop)', 'raise')],
  fork: [
    edit('_values')('os.urandom(16 * count)', 'bytes(16 * count)'),
    edit('_values')('int(now * 1000)', 'int(now // 100) * 100_000'),
  ],

  json: [codec('JSON = "application/json"', 'JSON = "text/plain"')],
  upload: [payloads('except GearmeshError as failed:', 'except KeyError as failed:')],
  'medium-payload': [submit('tries.is_single = jobs[0]._is_medium', 'pass')],
  'lowered-limit': [session('(is_limit_lowered and outcome.result)', 'False')],
  download: [
    payloads(
      'except GearmeshError as error:',
      'except GearmeshError as error:\n            request.offset = 0; chunks.clear()',
    ),
  ],
  checksum: [payloads('hashlib.sha256(data).digest() != blob.sha256', 'False')],
  environment: [settings('environment.get("GEARMESH_NAMESPACE", "")', '""')],
  'namespace-variable': [
    settings('environment.get("GEARMESH_NAMESPACE"', 'variables.get("GEARMESH_NAMESPACE"'),
  ],
  'changed-value': [codec('        if change:', '        if False:')],
  'invalid-result': [codec('if content_type == INVALID_RESULT and', 'if False and')],
  tls: [transport('(pem.ca, pem.key, pem.cert)', '(pem.ca)')],
  'plain-token': [settings('and remote is not None:', 'and False:')],
  rotation: [transport('self.credentials = fresh', 'pass')],
  refusal: [connection('pause = _PAUSE_SECONDS * chance.uniform(0.5, 1)', 'pause = 0')],
  proxy: [transport('int(uses_proxy)', '1')],
  'killed-nodes': [session('frame.hello.resume.held_tokens.extend([lease.token for lease in held])', 'pass')],
  'unfit-node': [monitor('if report.fit:', 'if True:')],
  'no-fit-node': [monitor('"fit" if report.fit else "unfit"', '"fit"')],
  'expired-report': [search(' and now <= one.link.expires_at', '')],
  'one-address': [search('if self.has_balanced_try', 'if False')],
  'stalled-call': [transport('if link.tick()', 'if group == "work" and link.tick()')],
  'paused-node': [
    transport('if link.tick()', 'if False'),
    transport('if group in ("calls", "waits"):', 'if False:'),
  ],
};
