import type { Edit } from '../sdk.js';

const edit = (file: string, text: string, replacement: string): Edit => [`sdk/go/${file}`, text, replacement];

export const GO_BUGS: Record<string, Edit[]> = {
  credit: [edit('outbox.go', 'w.config.Concurrency-len(w.running)', 'w.config.Concurrency')],
  acknowledgement: [edit('attempt.go', 'w.outbox.acks = append(w.outbox.acks, m.LeaseToken)', '')],
  heartbeat: [edit('session.go', 'due = true', 'due = false')],
  silence: [edit('session.go', 'silenceMax = 3 * heartbeat', 'silenceMax = time.Hour')],
  outcome: [edit('session.go', 'w.outbox.outcomes = append(w.outbox.outcomes, o.message)', '')],
  'held-leases': [
    edit('session.go', 'held = append(held, token) w.resendLog(o.job)', '_ = token; w.resendLog(o.job)'),
  ],
  reconnect: [
    edit(
      'session.go',
      's.welcome, s.attached = welcome, true',
      's.welcome, s.attached = cmp.Or(s.welcome, welcome), true',
    ),
  ],
  backoff: [edit('pool.go', 'excess >= 0', 'excess >= 1<<30')],
  redirect: [
    edit(
      'session.go',
      'case redirect != nil || frame.Drain != nil && len(w.client.pool.nodes) > 1:',
      'case false:',
    ),
  ],
  'lost-lease': [edit('attempt.go', 'if a.live { if message.Kind', 'if true { if message.Kind')],
  'lost-session': [
    edit('session.go', 'lost := w.endAll() if sessionEnded {', 'var lost []*Assignment; if sessionEnded {'),
  ],
  grace: [edit('session.go', 'if w.session.grace == timer {', 'if w.session.grace == nil && timer == nil {')],
  cancellation: [edit('session.go', 'range frame.Cancels', 'range frame.Cancels[:0]')],
  deadline: [edit('attempt.go', '- w.session.skew', '')],
  'late-success': [edit('attempt.go', 'message.Kind != pb.OutcomeKind_OUTCOME_KIND_COMPLETE &&', '')],
  'not-started': [edit('outcomes.go', 'if !a.started {', 'if true {')],
  stop: [edit('worker.go', 'w.phase = phaseStopping w.functionsChanged()', 'w.phase = phaseStopping')],
  release: [edit('worker.go', 'w.end(a, ErrStopping) w.report(a, a.release())', 'w.end(a, ErrStopping)')],
  errors: [edit('failure.go', 'outcome.Retryable = !failure.Permanent &&', 'outcome.Retryable =')],
  delays: [edit('failure.go', 'if pauseKey && hasKey {', 'if false {')],
  'rejected-outcome': [edit('outcomes.go', 'o.rejections > 3', 'true')],
  'job-fields': [edit('assignment.go', 'timeOf(m.NominalAt)', 'timeOf(m.CreatedAt)')],
  logs: [edit('joblog.go', 'a.log.sent = 0', '')],
  checkpoint: [edit('assignment.go', 'a.checkpoints.Add(1)', '1')],
  functions: [edit('session.go', 'w.outbox.functions = w.session.functionsChanged', '')],
  future: [
    edit(
      'session.go',
      'w.loseLease(lost.LeaseToken, lost.Reason.String())',
      'if lost.Reason < 7 { w.loseLease(lost.LeaseToken, "") }',
    ),
  ],
  expiry: [edit('session.go', 'for !w.client.pool.hasNextCredential(s.ctx, s) {', 'for false {')],
  'paused-worker': [edit('attempt.go', 'if a == nil || !a.live {', 'if true {')],
  'job-id': [edit('submitter.go', 'if job.spec.Id == "" {', 'if job.submission.ID == "" {')],
  clock: [edit('submitter.go', 's.ids.observe(result.ServerTime)', '')],
  reasons: [edit('errors.go', '|| e.Reason == errOutcomeUnknown', '')],
  'lost-answer': [edit('client.go', 'job.inDoubt || job.err.OutcomeUnknown', 'job.err.OutcomeUnknown')],
  'foreign-status': [edit('errors.go', 'OutcomeUnknown: true, code:', 'code:')],
  'late-answer': [edit('submitter.go', 'job.inDoubt = job.inDoubt || job.inFlight', '')],
  follow: [
    edit(
      'follow.go',
      'if open && f.read(event) {',
      'if !open { return nil, connectionLost("lost") }; if f.read(event) {',
    ),
  ],
  'feature-level': [edit('client.go', 'if level <= c.level.Load() || c.recorder != nil {', 'if true {')],
  json: [edit('function.go', 'Code: "INVALID_INPUT", Permanent: true', 'Code: "INVALID_INPUT"')],
  upload: [edit('large.go', 'r.moveOn(err) } else if !r.retry(ctx, err) {', 'r.moveOn(err) } else {')],
  'lowered-limit': [edit('outcomes.go', 'err.limit() == inlineLimit', 'false')],
  download: [edit('large.go', 'request.Offset = uint64(len(data))', '')],
  checksum: [edit('large.go', '!bytes.Equal(sum[:], blob.Sha256)', 'len(sum) == 0')],
  environment: [edit('config.go', 'getenv("GEARMESH_NAMESPACE"),', '')],
  tls: [
    edit('dial.go', 'config := given.Clone()', 'config := given.Clone(); config.InsecureSkipVerify = true'),
  ],
  'plain-token': [edit('config.go', 's.tls == nil && !isLoopback(address)', 'false')],
  rotation: [edit('config.go', 'value = next', '_ = next')],
  refusal: [edit('pool.go', 'return r.pool.hasNextCredential(ctx, r.stream)', 'return true')],
  proxy: [edit('dial.go', 'given == "" || isLoopback(address)', 'given == ""')],
  'killed-nodes': [edit('pool.go', 'p.current = n.next', '')],
  'unfit-node': [edit('monitor.go', 'max(m.late, unfitLate)', '-time.Hour')],
  'no-fit-node': [edit('monitor.go', 'm.late = false,', 'm.late = true,')],
  'one-address': [edit('search.go', '-1, tries)', '-1, 0*tries)')],
  'stalled-call': [edit('pool.go', 'c.monitor.add(r.stream, r.waits)', '')],
  'paused-node': [
    edit('pool.go', 'c.monitor.add(r.stream, r.waits)', ''),
    edit('dial.go', 'var pingInterval = 2 * time.Second', 'var pingInterval = time.Hour'),
    edit('session.go', 'silenceMax = 3 * heartbeat', 'silenceMax = time.Hour'),
  ],
};
