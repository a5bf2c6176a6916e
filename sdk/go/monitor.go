package gearmesh

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	fitnessMethod = "FitnessService/WatchFitness"
	// tick is the interval of the checks. Time is counted in ticks, so that a suspended process does not blame its node.
	tick = 100 * time.Millisecond
	// lateMax is the time by which a connection or a report may be late before the search for another node begins.
	lateMax = 400 * time.Millisecond
	// idleLateMax is added to lateMax while only idle workers wait. It is shortened at random, by up to half.
	idleLateMax = 3 * time.Second
	// unfitLate is the lateness that the report of an unfit node stands for. The rest of lateMax covers a usual election.
	unfitLate = 200 * time.Millisecond
	// arrivalCredit is the lateness that a tick with arrived bytes makes up for. The answers to pings alone are too rare to hide a
	// silent node.
	arrivalCredit = 500 * time.Millisecond
	// usualInterval is the time between two reports of a node with few clients.
	usualInterval = 250 * time.Millisecond
	// linger is the time for which calls wait before reports are requested, and for which reports continue without calls.
	linger = 200 * time.Millisecond
	// reopenPause follows reports that have ended with a temporary error.
	reopenPause = 500 * time.Millisecond
	// A request of largeBytes could delay the request for reports on a slow line, so that one gets up to headStart.
	largeBytes = 32 << 10
	headStart  = 10 * time.Millisecond
	// settledAfter is the age at which a connection returns to lateMax.
	settledAfter = 5 * time.Second
)

// fitness is the result of a request for reports.
type fitness int

const (
	fitnessPending fitness = iota
	fitnessFit
	fitnessUnfit
	// fitnessNotOffered: the node or a proxy has rejected the request for a reason that says nothing about fitness.
	fitnessNotOffered
	fitnessEnded
)

// monitor reads the reports of WatchFitness on one connection while calls wait there. Quick calls and idle connections need none.
type monitor struct {
	pool *pool
	conn *conn

	mu    sync.Mutex
	calls map[*stream]*route
	// token is that of the latest call. Only a proxy may need it.
	token       string
	reports     *stream
	ticking     bool
	unsupported bool
	// rejected is true if the latest reports have ended with a permanent error.
	rejected bool
	// fit and unfit are both false before the first report.
	fit, unfit bool
	// expiresAt is the time after which the latest report of a fit node proves nothing.
	expiresAt time.Time
	// received is the counter of the connection at the last check.
	received int64
	// patience doubles with each move in a row, because the cause of late reports can be the line of the client.
	patience time.Duration
	// idleLate is added to patience while only idle workers wait.
	idleLate time.Duration
	// late is the time since the next report of a fit node was due, and opensIn the time until reports are requested.
	late, opensIn, idle time.Duration
}

func newMonitor(p *pool, c *conn) *monitor {
	return &monitor{pool: p, conn: c, calls: map[*stream]*route{}, patience: lateMax, idleLate: jittered(idleLateMax), opensIn: linger}
}

// add observes a call until it ends.
func (m *monitor) add(s *stream, r *route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls[s] = r
	context.AfterFunc(s.ctx, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.calls, s)
	})
}

// wake starts the checks before a message of this size is sent.
func (m *monitor) wake(token string, bytes int) {
	m.mu.Lock()
	m.token, m.idle = token, 0
	if !m.ticking && !m.unsupported {
		m.ticking = true
		go m.run()
	}
	m.mu.Unlock()
	if bytes < largeBytes {
		return
	}
	if reports := m.open(); reports != nil {
		select {
		case <-reports.answered:
		case <-time.After(headStart):
		}
	}
}

// open requests the reports. It returns nil if they are already open, or unavailable.
func (m *monitor) open() *stream {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reports != nil || m.unsupported || m.conn.Reserve() != nil {
		return nil
	}
	// An empty request can always be encoded.
	m.reports, _ = m.conn.open(m.pool.open, m.pool.tls != nil, fitnessMethod, m.token, new(pb.WatchFitnessRequest))
	m.late, m.fit, m.unfit, m.received = 0, false, false, m.conn.received.Load()
	go m.read(m.reports)
	return m.reports
}

func (m *monitor) read(reports *stream) {
	defer reports.close()
	for err := (*Error)(nil); err == nil; {
		report := new(pb.WatchFitnessResponse)
		err = reports.next(report)
		m.mu.Lock()
		switch {
		case m.reports != reports:
		case err != nil:
			m.reports, m.fit, m.opensIn, m.unsupported = nil, false, reopenPause, err.code == codeUnimplemented
			m.rejected = !err.temporary()
		case report.Fit:
			m.fit, m.late = true, -report.Interval.AsDuration()
			m.expiresAt = time.Now().Add(report.Interval.AsDuration() + tick)
		default:
			m.fit, m.late = false, max(m.late, unfitLate)
		}
		if m.reports == reports {
			m.unfit = !m.fit
		}
		m.mu.Unlock()
	}
}

// fitness is for a search, whose connections can outlast the fitness of their nodes.
func (m *monitor) fitness() fitness {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.reports == nil && m.rejected:
		return fitnessNotOffered
	case m.reports == nil:
		return fitnessEnded
	case m.fit && time.Now().Before(m.expiresAt):
		return fitnessFit
	case m.fit || m.unfit:
		return fitnessUnfit
	}
	return fitnessPending
}

// isStillFit is true if the node is fit, and its next report is not overdue.
func (m *monitor) isStillFit() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.fit && m.reports != nil && m.late < lateMax
}

func (m *monitor) run() {
	for sleep(m.pool.open, tick) && m.check() {
	}
}

// check returns false if no further checks are needed.
func (m *monitor) check() bool {
	m.mu.Lock()
	calls := slices.Collect(maps.Values(m.calls))
	m.mu.Unlock()
	if calls = slices.DeleteFunc(calls, func(r *route) bool { return r.waits != nil && !r.waits() }); len(calls) == 0 {
		return m.rest()
	}
	urgent := slices.ContainsFunc(calls, func(r *route) bool { return r.idles == nil || !r.idles() })
	m.mu.Lock()
	// On a slow line, a report waits behind the data that is arriving.
	received := m.conn.received.Load()
	if received > m.received && !m.unfit {
		m.late = min(m.late, max(-usualInterval, m.late-arrivalCredit))
	}
	m.received, m.late, m.opensIn = received, m.late+tick, m.opensIn-tick
	if time.Since(m.conn.openedAt) > m.patience+settledAfter {
		m.patience = lateMax
	}
	due, overdue := m.opensIn <= 0, m.reports != nil && m.late >= m.patience && (urgent || m.late >= m.patience+m.idleLate)
	g := goal{from: m.conn.node, urgent: urgent, token: m.token, patience: 2 * m.patience}
	m.mu.Unlock()
	if overdue && m.pool.replace(g) {
		m.abandon()
	} else if due {
		m.open()
	}
	return true
}

// rest counts a tick without a waiting call. It ends the reports and returns false after linger.
func (m *monitor) rest() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.late, m.idle, m.opensIn = m.late+tick, m.idle+tick, max(m.opensIn, linger)
	m.ticking = m.idle <= linger
	if !m.ticking && m.reports != nil {
		m.reports.close()
		m.reports = nil
	}
	return m.ticking
}

// abandon ends the calls with an unknown outcome.
func (m *monitor) abandon() {
	m.pool.retire(m.conn)
	m.mu.Lock()
	for s := range m.calls {
		s.abort(connectionLost("%s is silent or has no leader, and another node is fit", m.conn.node.address))
	}
	m.mu.Unlock()
	m.conn.Close()
}
