package gearmesh

import (
	"cmp"
	"context"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	// welcomeTimeout doubles after each stream that has missed it, up to welcomeDoublingsMax times, because the cluster may be slow.
	welcomeTimeout      = 5 * time.Second
	welcomeDoublingsMax = 3
	// stableAfter is the time for which a stream must last to reset the backoff, so that an unstable node is not flooded.
	stableAfter = time.Second
	// refusedPause follows each round in which the endpoints have rejected the worker.
	refusedPause = 5 * time.Second
	// reportInterval is the time for which connecting may fail before the worker logs an error, and between two such errors.
	reportInterval = 5 * time.Second
	// graceMin leaves time for one attempt to resume, for example after the process was suspended.
	graceMin = 2 * time.Second
	// idleAfter is the time without jobs after which a worker is idle. Before, its next job is likely to wait at its node.
	idleAfter = 5 * time.Second
	// gatherMax limits the time for which a frame waits for handlers to begin.
	gatherMax = 20 * time.Millisecond
)

// errNextCredential ends a stream whose credential expires soon.
var errNextCredential = connectionLost("the worker reconnects with its next credential")

// session is the state of a worker at the cluster. The mutex of the worker guards it.
type session struct {
	// welcome is the latest one. Nil: the next stream opens a new session.
	welcome *pb.Welcome
	// attached is true between the welcome and the end of a stream.
	attached bool
	// functionsChanged is true if the functions have changed since the hello that opened the session.
	functionsChanged bool
	// grace runs while the session has no stream.
	grace *time.Timer
	// trusted ends with the grace period. The next welcome replaces it.
	trusted context.Context
	cutOff  context.CancelFunc
	// stalled is the time by which grace must be extended.
	stalled time.Duration
	// missedWelcomes counts the streams that have timed out since the last welcome. Only serve uses it, without the mutex.
	missedWelcomes int
	// workedAt is the time of the latest assignment or answer to an outcome.
	workedAt time.Time
	// skew is the time of the cluster minus the local time.
	skew time.Duration
	// inlineBytes limits a result in a frame. The node checks an upload, because that limit can change.
	inlineBytes uint64
}

// stayConnected opens one stream after the other, until the worker leaves or cannot continue.
func (w *Worker) stayConnected(ctx context.Context) *Error {
	r := &route{pool: w.client.pool, idles: w.isIdle}
	everAttached, refusals, reportedAt := false, 0, time.Now()
	for {
		var attachedAt time.Time
		stream, err := r.open(ctx, "WorkerService/Work", nil)
		if err == nil {
			attachedAt, err = w.serve(stream)
		}
		w.mu.Lock()
		leaving, resuming := w.phase == phaseLeaving, w.session.welcome != nil
		w.mu.Unlock()
		if leaving || ctx.Err() != nil {
			return closedError()
		}
		attached := !attachedAt.IsZero()
		if attached {
			everAttached, refusals, reportedAt, r.renewed = true, 0, time.Now(), false
			if time.Since(attachedAt) >= stableAfter {
				r.progressed()
			}
			w.log.Warn("gearmesh: the worker is disconnected", "endpoint", r.node.address, "error", err)
		}
		switch {
		case err == errNextCredential:
		case err.Reason == errSessionUnknown && resuming:
			w.loseAll("the cluster has closed the session", true)
		case rejectsFunctions(err) && w.withdraw(err):
		case r.retry(ctx, err):
			if time.Since(reportedAt) >= reportInterval {
				reportedAt = time.Now()
				w.log.Error("gearmesh: the worker cannot connect", "error", err)
			}
		case attached && !err.deniesAccess():
			r.moveOn(err)
		case !everAttached && (err.Reason != ErrLimitReached || rejectsFunctions(err)):
			return err.withOutcome(false)
		default:
			if attached {
				// A node closes the session when it withdraws the access.
				w.loseAll("the worker has lost its access", false)
			}
			if refusals%len(r.pool.nodes) == 0 {
				w.log.Error("gearmesh: the cluster rejects the worker", "error", err)
			}
			// Other nodes may have other settings.
			r.moveOn(err)
			if refusals++; refusals%len(r.pool.nodes) == 0 {
				sleep(ctx, jittered(refusedPause))
			}
		}
	}
}

// serve runs one stream to its end. attachedAt is zero if no welcome has arrived.
func (w *Worker) serve(s *stream) (attachedAt time.Time, err *Error) {
	var helpers sync.WaitGroup
	silenceMax := welcomeTimeout << min(welcomeDoublingsMax, w.session.missedWelcomes)
	quiet, timedOut := &silence{limit: silenceMax}, false
	defer func() {
		s.close()
		helpers.Wait()
		if !attachedAt.IsZero() {
			w.session.missedWelcomes = 0
			w.detach(quiet.receivedAt)
		} else if timedOut {
			w.session.missedWelcomes++
		}
	}()
	helpers.Go(func() { timedOut = quiet.watch(s) })
	helpers.Go(func() { w.extendGrace(s) })
	s.send(w.hello())
	renewing, moving := false, false
	var drains atomic.Bool
	for {
		frame := new(pb.ServeFrame)
		if err := s.next(frame); err != nil {
			return attachedAt, err
		}
		quiet.reset(silenceMax)
		welcomed := frame.Welcome != nil && attachedAt.IsZero()
		if welcomed {
			attachedAt = time.Now()
			w.attach(frame.Welcome, s.conn.node.address)
		}
		if err := w.receive(frame); err != nil {
			return attachedAt, err
		}
		if welcomed {
			// The writer starts handlers, so it begins after the lost leases of the first frame.
			heartbeat := cmp.Or(max(0, frame.Welcome.HeartbeatInterval.AsDuration()), 5*time.Second)
			silenceMax = 3 * heartbeat
			quiet.reset(silenceMax)
			helpers.Go(func() { w.write(s, heartbeat) })
		}
		drains.CompareAndSwap(false, frame.Drain != nil)
		switch redirect := frame.Redirect; {
		case redirect != nil && len(redirect.Endpoints) == 0 && frame.Drain == nil:
			if !renewing {
				renewing = true
				go w.awaitNextCredential(s)
			}
		case moving:
		// With one endpoint, a draining node is still the best one until it ends the stream.
		case redirect != nil || frame.Drain != nil && len(w.client.pool.nodes) > 1:
			moving = true
			why := connectionLost("the node asks to reconnect: %s", cmp.Or(redirect.GetReason(), frame.Drain.GetReason()))
			// A draining node assigns no more jobs, and serves no calls of the running ones. Staying would only delay its return.
			go w.move(s, goal{proposed: redirect.GetEndpoints()}, why, func(isSure bool) bool { return drains.Load() && (isSure || w.hasNoJobs()) })
		}
	}
}

// move ends a healthy stream once there is a connection for the next one, so that a slow handshake does not use up the grace period.
func (w *Worker) move(s *stream, g goal, why *Error, mayLeave func(isSure bool) bool) {
	if !w.client.pool.connectNext(s, g, mayLeave) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	// A worker that is leaving needs the stream for its goodbye.
	if w.phase != phaseLeaving {
		s.abort(why)
	}
}

func (w *Worker) hasNoJobs() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.running)+len(w.unanswered) == 0
}

func (w *Worker) isIdle() bool {
	w.mu.Lock()
	workedAt := w.session.workedAt
	w.mu.Unlock()
	return time.Since(workedAt) > idleAfter && w.hasNoJobs()
}

// awaitNextCredential keeps the stream meanwhile, so a slow issuer does not use up the grace period of the session.
func (w *Worker) awaitNextCredential(s *stream) {
	for !w.client.pool.hasNextCredential(s.ctx, s) {
		if !sleep(s.ctx, time.Second) {
			return
		}
	}
	if w.client.pool.connected() != nil {
		s.abort(errNextCredential)
	} else {
		w.move(s, goal{mayStay: true}, errNextCredential, func(bool) bool { return false })
	}
}

// hello returns the first frame of a stream.
func (w *Worker) hello() *pb.WorkFrame {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sendQueue.restart()
	host, _ := os.Hostname()
	hello := &pb.WorkerHello{
		Namespace:  w.client.pool.namespace,
		WorkerName: w.config.Name,
		Host:       host,
		Functions:  w.offers(),
		SdkName:    sdkName,
		SdkVersion: Version,
	}
	var held []uint64
	for token, a := range w.running {
		if a.live {
			held = append(held, token)
			w.sendQueue.acks = append(w.sendQueue.acks, token)
			w.resendLog(a)
		}
	}
	for token, o := range w.unanswered {
		held = append(held, token)
		w.resendLog(o.job)
		if !o.uploading {
			w.sendQueue.outcomes = append(w.sendQueue.outcomes, o.message)
		}
	}
	if welcome := w.session.welcome; welcome != nil {
		hello.Resume = &pb.ResumeSession{SessionId: welcome.SessionId, Secret: welcome.Secret, HeldTokens: held}
	} else {
		w.session.functionsChanged = false
	}
	// Nodes do not confirm a change of the functions, so each stream repeats it.
	w.sendQueue.functions = w.session.functionsChanged
	frame := w.nextFrame()
	frame.Hello = hello
	return frame
}

func (w *Worker) attach(welcome *pb.Welcome, endpoint string) {
	w.mu.Lock()
	s := &w.session
	resumed := s.welcome != nil
	s.welcome, s.attached = welcome, true
	s.stopGrace()
	if s.trusted.Err() != nil {
		s.trusted, s.cutOff = context.WithCancel(context.Background())
	}
	if welcome.ServerTime != nil {
		s.skew = time.Until(welcome.ServerTime.AsTime())
	}
	s.inlineBytes = cmp.Or(welcome.Limits.GetPayloadBytesMax(), inlineBytesMax)
	w.mu.Unlock()
	w.log.Info("gearmesh: the worker is connected", "node", welcome.Node, "endpoint", endpoint, "resumed", resumed)
}

// detach begins the grace period, after which the cluster may have given the jobs to other workers.
func (w *Worker) detach(receivedAt time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.session.attached = false
	wake(w.changed)
	if w.session.welcome == nil {
		return
	}
	grace := 10 * time.Second
	if given := w.session.welcome.SessionGrace; given != nil {
		grace = given.AsDuration()
	}
	var timer *time.Timer
	timer = time.AfterFunc(max(graceMin, grace-time.Since(receivedAt)), func() {
		w.mu.Lock()
		var lost []*Assignment
		if w.session.grace == timer {
			if w.session.stalled == 0 {
				lost = w.doubtAll()
			} else {
				timer.Reset(w.session.stalled + tick)
				w.session.stalled = 0
			}
		}
		w.mu.Unlock()
		w.logLost("the worker was disconnected for longer than the cluster keeps a session, unless the cluster is paused", lost...)
	})
	w.session.grace, w.session.stalled = timer, 0
}

// extendGrace adds the time in which the hello waits at a fit node: the log is stalled then, and so is the grace period in the cluster.
func (w *Worker) extendGrace(s *stream) {
	for waits := true; waits && sleep(s.ctx, tick); {
		fit := s.conn.monitor.isStillFit()
		w.mu.Lock()
		if waits = w.session.grace != nil; waits && fit {
			w.session.stalled += tick
		}
		w.mu.Unlock()
	}
}

func (s *session) stopGrace() {
	if s.grace != nil {
		s.grace.Stop()
		s.grace = nil
	}
}

// loseAll ends the leases of all running jobs. With sessionEnded, the next stream opens a new session.
func (w *Worker) loseAll(why string, sessionEnded bool) {
	w.mu.Lock()
	lost := w.endAll()
	if sessionEnded {
		w.session.welcome = nil
		w.session.stopGrace()
		clear(w.unanswered)
		w.sendQueue.logs = nil
	}
	w.mu.Unlock()
	wake(w.changed)
	w.logLost(why, lost...)
}

// doubtAll ends the contexts of the handlers, but keeps their leases, which a paused cluster still has. It needs the mutex.
func (w *Worker) doubtAll() (interrupted []*Assignment) {
	for _, a := range w.running {
		if a.live && a.started {
			a.cancel(ErrLeaseLost)
			interrupted = append(interrupted, a)
		}
	}
	w.session.cutOff()
	return interrupted
}

// endAll needs the mutex.
func (w *Worker) endAll() (lost []*Assignment) {
	for _, a := range w.running {
		if w.lose(a) {
			lost = append(lost, a)
		}
	}
	return lost
}

func (w *Worker) logLost(why string, jobs ...*Assignment) {
	for _, a := range jobs {
		w.log.Warn("gearmesh: the lease of a job is lost", a.logAttributes("reason", why)...)
	}
}

// receive handles a frame. It returns an error if its answers need another stream.
func (w *Worker) receive(frame *pb.ServeFrame) *Error {
	for _, lost := range frame.LeasesLost {
		// If the outcome was already sent, its answer shows whether it has still counted.
		w.loseLease(lost.LeaseToken, lost.Reason.String())
	}
	err := w.answered(frame.OutcomeResults)
	var warnings []func()
	w.mu.Lock()
	if len(frame.Assignments)+len(frame.OutcomeResults) > 0 {
		w.session.workedAt = time.Now()
	}
	for _, assignment := range frame.Assignments {
		if a, warning := w.accept(assignment); warning != "" {
			warnings = append(warnings, func() { w.log.Warn(warning, a.logAttributes()...) })
		}
	}
	for _, cancel := range frame.Cancels {
		if a := w.running[cancel.LeaseToken]; a != nil {
			w.cancelJob(a, &CancelledError{Reason: cancel.Reason, Deadline: time.Now().Add(cancel.Grace.AsDuration())})
		}
	}
	w.mu.Unlock()
	for _, warn := range warnings {
		warn()
	}
	if len(frame.Assignments) > 0 {
		wake(w.sendable)
	}
	return err
}

// write sends frames until the stream ends, and starts each handler after its acknowledgement has left the process. A job that
// crashes the process thus uses up its attempts.
func (w *Worker) write(s *stream, heartbeat time.Duration) {
	ticker := time.NewTicker(heartbeat / 2)
	defer ticker.Stop()
	for due := false; ; {
		w.mu.Lock()
		var frame *pb.WorkFrame
		acknowledged := len(w.sendQueue.unstarted)
		if due || acknowledged > 0 || w.hasNews() {
			frame = w.nextFrame()
		}
		w.mu.Unlock()
		if due = false; frame == nil {
			select {
			case <-s.ctx.Done():
				return
			case <-ticker.C:
				due = true
			case <-w.sendable:
			}
		} else if !s.send(frame) || frame.Goodbye != nil {
			return
		} else if acknowledged > 0 {
			w.launch(acknowledged)
		}
		w.gather()
	}
}

// gather lets runnable handlers go first. The outcomes of short jobs then share a frame, which is much cheaper for the node than
// one frame for each. It waits only while the processors are busy with handlers.
func (w *Worker) gather() {
	if w.launching.Load() > 0 {
		limit := time.NewTimer(gatherMax)
		defer limit.Stop()
		for w.launching.Load() > 0 {
			select {
			case <-w.launched:
			case <-limit.C:
				return
			}
		}
	}
	runtime.Gosched()
}
