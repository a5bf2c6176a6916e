package gearmesh

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// stagger is the interval between two new connections of a round. A frozen node therefore does not block the search.
	stagger = 80 * time.Millisecond
	// A connection without an answer may wait at a busy node, where more of them only lengthen the queue. After urgentTries such
	// connections with TLS, an urgent search therefore waits for up to urgentGap. Any other search waits for up to calmGap after
	// the first one. Both times double with each further one.
	urgentTries = 3
	urgentGap   = time.Second
	calmGap     = 3 * time.Second
	// balancedTries is the number of connections per round to a single address. A balancer may pass several to the same node.
	balancedTries = 6
	// laterTries is the same after a round without a move, which suggests that no node is fit. It also limits the open connections
	// of a search that is not urgent.
	laterTries = 2
	// roundTime is the duration of a round, and the time for which a connection stays open after its first answer.
	roundTime = 2 * time.Second
	// The pause after a round without a move doubles from pauseMin to pauseMax. It is short again after calmTime without a round.
	pauseMin = 500 * time.Millisecond
	pauseMax = 30 * time.Second
	calmTime = 5 * time.Second
	// hedgeAfter is the time without an answer after which a connection to any node replaces an attempt to connect.
	hedgeAfter = time.Second
)

// demand is the condition under which a new connection is good enough.
type demand int

const (
	// steadilyFit needs a node that was fit at an earlier poll too, so the caller's own node had time to report a recovery of the
	// whole cluster.
	steadilyFit demand = iota
	// notUnfit needs a node that is fit, or offers no reports.
	notUnfit
	connected
)

// goal describes the connection that a caller of the search needs.
type goal struct {
	from *node
	// mayStay permits another connection to from, which is then tried first. A single address always permits it.
	mayStay bool
	// proposed lists the addresses to try first. Those that are no endpoints are ignored, because they may be unreachable from here.
	proposed []string
	demand   demand
	// urgent is true if jobs or calls wait for the connection.
	urgent bool
	token  string
	// patience is that of the monitor of the new connection.
	patience time.Duration
}

// search looks for a fit node on new connections. It opens connections only while a caller polls it with pool.replace.
type search struct {
	mu sync.Mutex
	// candidates outlast their round while they wait for an answer, so that they keep their place in the queue of a busy node.
	candidates []*candidate
	// tried has the node of each connection of the round.
	tried []*node
	// found is the latest result.
	found *conn
	// openedAt is the time of the latest connection, and pausedUntil the earliest time of the next round.
	openedAt, roundEnds, pausedUntil time.Time
	pause                            time.Duration
	// spread shortens the gap after the latest connection. It is between 0.5 and 1.
	spread float64
}

type candidate struct {
	node *node
	end  context.CancelFunc
	// conn is nil until it is connected.
	conn *conn
	// keep exempts the connection from end. It returns false if that is too late.
	keep     func() bool
	fitSince time.Time
}

func (c *candidate) isPending() bool {
	return c.conn == nil || c.conn.monitor.fitness() == fitnessPending
}

func (p *pool) permits(g goal, n *node) bool { return n != g.from || g.mayStay || len(p.nodes) == 1 }

func (g goal) isMetBy(c *conn) bool {
	if c.Err() != nil {
		return false
	}
	fitness := c.monitor.fitness()
	return g.demand == connected || fitness == fitnessFit || fitness == fitnessNotOffered && g.demand == notUnfit
}

// replace advances the search, and returns true if later calls get a new connection that meets the goal.
func (p *pool) replace(g goal) bool {
	s, now := &p.search, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.candidates {
		if c.conn == nil || !g.isMetBy(c.conn) || !p.permits(g, c.node) {
			c.fitSince = time.Time{}
			continue
		}
		if c.fitSince = cmp.Or(c.fitSince, now); g.demand == steadilyFit && now.Sub(c.fitSince) < tick/2 || !c.keep() {
			return false
		}
		for _, ended := range s.candidates {
			ended.end()
		}
		s.found, s.candidates, s.roundEnds, s.pausedUntil = c.conn, nil, time.Time{}, time.Time{}
		p.adopt(c.conn, g)
		return true
	}
	if n := p.nextTry(g, now); n != nil {
		ctx, end := context.WithCancel(p.open)
		c := &candidate{node: n, end: end}
		s.candidates, s.tried = append(s.candidates, c), append(s.tried, n)
		s.openedAt, s.spread = now, 1-rand.Float64()/2
		go p.probe(ctx, c, g.token)
	}
	return false
}

// nextTry returns the node for a further connection, or nil if none is due. It needs the mutex of the search.
func (p *pool) nextTry(g goal, now time.Time) *node {
	s := &p.search
	pending := 0
	for _, c := range s.candidates {
		if c.isPending() {
			pending++
		}
	}
	gap := stagger
	if !g.urgent && pending > 0 {
		gap = time.Duration(s.spread*float64(calmGap)) << (pending - 1)
	} else if p.tls != nil && pending >= urgentTries {
		gap = time.Duration(s.spread*float64(urgentGap)) << (pending - urgentTries)
	}
	if now.Sub(s.openedAt) < gap || !g.urgent && len(s.candidates)-pending >= laterTries {
		return nil
	}
	if now.After(s.roundEnds) {
		if now.Before(s.pausedUntil) {
			return nil
		}
		if s.pause = min(pauseMax, 2*s.pause); now.Sub(s.pausedUntil) > calmTime {
			s.pause = pauseMin
		}
		s.tried, s.roundEnds, s.pausedUntil = nil, now.Add(roundTime), now.Add(roundTime+jittered(s.pause))
	}
	if len(p.nodes) == 1 {
		if !s.hasBalancedTry() {
			return nil
		}
		return g.from
	}
	// The choice is random, so that the workers of one node spread over all others.
	var next *node
	for _, i := range rand.Perm(len(p.nodes)) {
		n := p.nodes[i]
		isOpen := slices.ContainsFunc(s.candidates, func(c *candidate) bool { return c.node == n })
		if !isOpen && !slices.Contains(s.tried, n) && p.permits(g, n) {
			if n == g.from || slices.Contains(g.proposed, n.address) {
				return n
			}
			next = n
		}
	}
	return next
}

// hasBalancedTry reports whether the round permits a further connection to a single address.
func (s *search) hasBalancedTry() bool {
	return len(s.tried) < laterTries || len(s.tried) < balancedTries && s.pause <= pauseMin
}

// probe connects a candidate, and removes it at its end.
func (p *pool) probe(ctx context.Context, into *candidate, token string) {
	s := &p.search
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		into.end()
		s.candidates = slices.DeleteFunc(s.candidates, func(c *candidate) bool { return c == into })
	}()
	c, err := p.connect(ctx, into.node)
	if err != nil {
		return
	}
	c.monitor.token = token
	reports := c.monitor.open()
	s.mu.Lock()
	into.conn, into.keep = c, context.AfterFunc(ctx, func() { c.Close() })
	s.mu.Unlock()
	if reports == nil {
		return
	}
	select {
	case <-reports.answered:
	case <-time.After(handshakeMax):
		return
	case <-ctx.Done():
		return
	}
	for left := roundTime; left > 0 && c.monitor.fitness() != fitnessEnded && sleep(ctx, tick); {
		left -= tick
	}
}

// adopt makes a connection the one for later calls.
func (p *pool) adopt(c *conn, g goal) {
	c.monitor.mu.Lock()
	c.monitor.patience = max(lateMax, g.patience)
	c.monitor.mu.Unlock()
	c.monitor.wake(g.token, 0)
	p.mu.Lock()
	earlier := c.node.conns
	c.node.conns, p.current = []*conn{c}, c.node
	p.mu.Unlock()
	for _, other := range earlier {
		p.retire(other)
	}
}

// connectNext waits until later calls get another connection than that of s, and returns false if s ends first. It also ends, with
// true, if every endpoint has refused a connection and mayLeave returns true. isSure is false while further connections to a single
// address may still lead to another node.
func (p *pool) connectNext(s *stream, g goal, mayLeave func(isSure bool) bool) bool {
	g.from, g.token, g.demand = s.conn.node, s.token, notUnfit
	search := &p.search
	search.mu.Lock()
	search.roundEnds, search.pausedUntil = time.Time{}, time.Time{}
	search.mu.Unlock()
	// The first polls are frequent, because a stopping node waits for its workers.
	for delay := time.Millisecond; ; delay = min(tick, delay*5/4) {
		// The workers of one client share the result.
		search.mu.Lock()
		found := search.found
		search.mu.Unlock()
		if found != nil && found != s.conn && p.permits(g, found.node) && g.isMetBy(found) && p.connected() == found || p.replace(g) {
			return true
		}
		search.mu.Lock()
		isRefused := len(search.candidates) == 0 && len(search.tried) >= len(p.nodes)-1
		isSure := len(p.nodes) > 1 || !search.hasBalancedTry()
		search.mu.Unlock()
		if isRefused && mayLeave(isSure) {
			return true
		}
		if !sleep(s.ctx, delay) {
			return false
		}
	}
}

// connectOrReplace is connect, but fails early if the node is silent and the search has found another connection.
func (p *pool) connectOrReplace(n *node, token string) (*conn, *Error) {
	ctx, cancel := context.WithCancel(p.open)
	defer cancel()
	go func() {
		// A busy node queues TLS handshakes, and an urgent search would add many more of them.
		g := goal{from: n, token: token, urgent: p.tls == nil}
		for silence := tick; sleep(ctx, tick); silence += tick {
			if silence >= hedgeAfter {
				g.demand = connected
			}
			if (silence >= hedgeAfter || silence >= lateMax && g.urgent) && p.replace(g) {
				cancel()
			}
		}
	}()
	return p.connect(ctx, n)
}
