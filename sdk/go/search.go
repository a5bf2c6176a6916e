package gearmesh

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// stagger is the interval between two new connections of a round. A frozen node therefore does not block the search.
	stagger = 80 * time.Millisecond
	// balancedTries is the number of connections per round to a single address. A balancer may pass several to the same node.
	balancedTries = 6
	// laterTries is the same after a round without a move, which suggests that no node is fit.
	laterTries = 2
	roundTime  = 2 * time.Second
	// The pause after a round without a move doubles from pauseMin to pauseMax. It is short again after calmTime without a round.
	pauseMin = 500 * time.Millisecond
	pauseMax = 30 * time.Second
	calmTime = 5 * time.Second
)

// search looks for a fit node on new connections. It opens connections only while a caller polls it with pool.replace.
type search struct {
	mu sync.Mutex
	// round closes the connections of the candidates when it ends.
	round      context.Context
	end        context.CancelFunc
	candidates []*candidate
	// nextAt is the earliest time of the next connection, and pausedUntil that of the next round.
	nextAt, pausedUntil time.Time
	pause               time.Duration
}

type candidate struct {
	// conn is nil until it is connected.
	conn *conn
	// keep exempts the connection from the end of the round. It returns false if that is too late.
	keep     func() bool
	fitSince time.Time
}

// replace advances the search, and returns true if later calls get a new connection to a fit node. That node was fit at an earlier
// poll too, so the caller's own node had time to report a recovery of the whole cluster.
func (p *pool) replace(from *node, token string, patience time.Duration) bool {
	s, now := &p.search, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.round == nil || s.round.Err() != nil {
		if now.Before(s.pausedUntil) {
			return false
		}
		if s.pause = min(pauseMax, 2*s.pause); now.Sub(s.pausedUntil) > calmTime {
			s.pause = pauseMin
		}
		s.round, s.end = context.WithTimeout(p.open, roundTime)
		s.candidates, s.pausedUntil = nil, now.Add(roundTime+jittered(s.pause))
	}
	for _, c := range s.candidates {
		if c.conn == nil || !c.conn.monitor.isFit() || c.conn.node == from && len(p.nodes) > 1 {
			c.fitSince = time.Time{}
			continue
		}
		if c.fitSince = cmp.Or(c.fitSince, now); now.Sub(c.fitSince) < tick/2 || !c.keep() {
			return false
		}
		s.end()
		s.pausedUntil = time.Time{}
		p.adopt(from, c.conn, token, patience)
		return true
	}
	tries := balancedTries
	if s.pause > pauseMin {
		tries = laterTries
	}
	if count := len(s.candidates); count < cmp.Or(len(p.nodes)-1, tries) && !now.Before(s.nextAt) {
		s.candidates, s.nextAt = append(s.candidates, new(candidate)), now.Add(stagger)
		go p.probe(s.round, p.nodes[(slices.Index(p.nodes, from)+1+count)%len(p.nodes)], token, s.candidates[count])
	}
	return false
}

func (p *pool) probe(round context.Context, n *node, token string, into *candidate) {
	c, err := p.connect(round, n)
	if err != nil {
		return
	}
	c.monitor.token = token
	c.monitor.open()
	p.search.mu.Lock()
	defer p.search.mu.Unlock()
	into.conn, into.keep = c, context.AfterFunc(round, func() { c.Close() })
}

// adopt makes a connection the one for later calls.
func (p *pool) adopt(from *node, c *conn, token string, patience time.Duration) {
	c.monitor.mu.Lock()
	c.monitor.patience = patience
	c.monitor.mu.Unlock()
	c.monitor.wake(token, 0)
	p.mu.Lock()
	earlier := c.node.conns
	c.node.conns = []*conn{c}
	if p.current == from {
		p.current = c.node
	}
	p.mu.Unlock()
	for _, other := range earlier {
		p.retire(other)
	}
}

// connectOrReplace is connect, but fails early if the node is silent and another one is fit.
func (p *pool) connectOrReplace(n *node, token string) (*conn, *Error) {
	if p.tls != nil {
		// A busy node queues TLS handshakes, and a search would add more of them.
		return p.connect(p.open, n)
	}
	ctx, cancel := context.WithCancel(p.open)
	defer cancel()
	go func() {
		for silence := tick; sleep(ctx, tick); silence += tick {
			if silence >= lateMax && p.replace(n, token, lateMax) {
				cancel()
			}
		}
	}()
	return p.connect(ctx, n)
}
