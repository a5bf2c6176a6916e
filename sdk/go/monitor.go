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

// monitor reads the reports of WatchFitness on one connection while calls wait there. Quick calls and idle connections need none.
type monitor struct {
	pool *pool
	conn *conn

	mu sync.Mutex
	// calls maps each open call to a function that reports whether it waits for the node. Nil: it always does.
	calls map[*stream]func() bool
	// token is that of the latest call. Only a proxy may need it.
	token       string
	reports     *stream
	ticking     bool
	unsupported bool
	// fit and unfit are both false before the first report.
	fit, unfit bool
	// received is the counter of the connection at the last check.
	received int64
	// patience doubles with each move in a row, because the cause of late reports can be the line of the client.
	patience time.Duration
	// late is the time since the next report of a fit node was due, and opensIn the time until reports are requested.
	late, opensIn, idle time.Duration
}

func newMonitor(p *pool, c *conn) *monitor {
	return &monitor{pool: p, conn: c, calls: map[*stream]func() bool{}, patience: lateMax, opensIn: linger}
}

// add observes a call until it ends.
func (m *monitor) add(s *stream, waits func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls[s] = waits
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
		case report.Fit:
			m.fit, m.late = true, -report.Interval.AsDuration()
		default:
			m.fit, m.late = false, max(m.late, unfitLate)
		}
		if m.reports == reports {
			m.unfit = !m.fit
		}
		m.mu.Unlock()
	}
}

func (m *monitor) isFit() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.fit
}

// isStillFit is isFit, but false if the next report is overdue.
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
	if !slices.ContainsFunc(calls, func(waits func() bool) bool { return waits == nil || waits() }) {
		return m.rest()
	}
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
	due, overdue, token, patience := m.opensIn <= 0, m.reports != nil && m.late >= m.patience, m.token, m.patience
	m.mu.Unlock()
	if overdue && m.pool.replace(m.conn.node, token, 2*patience) {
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
