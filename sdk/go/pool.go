package gearmesh

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
)

// stallMax is the longest time without progress in a transfer of an attempt. It is long because the failure would repeat the
// job. Pings and reports of fitness detect a lost node much earlier.
const stallMax = 5 * time.Minute

// pool holds the connections of a client. All calls go to the current node until it fails.
type pool struct {
	*settings
	nodes []*node
	// open ends when the client is closed.
	open   context.Context
	close  context.CancelFunc
	search search
	medium medium

	mu      sync.Mutex
	current *node
	// slowDials counts the attempts to connect that have timed out since the last success.
	slowDials int
}

// node is one endpoint. The mutex of the pool guards its fields.
type node struct {
	address string
	next    *node
	// conns accept new calls. There is more than one only if their calls exceed the node's limit for a connection.
	conns   []*conn
	dialing *dialing
	turn    int
	// ips is the result of the latest look-up of the host that got an answer.
	ips atomic.Pointer[[]string]
}

// dialing is an attempt to connect, which concurrent calls share.
type dialing struct {
	done chan struct{}
	err  *Error
}

func newPool(parent context.Context, s *settings) *pool {
	p := &pool{settings: s}
	p.open, p.close = context.WithCancel(parent)
	for _, address := range s.addresses {
		p.nodes = append(p.nodes, &node{address: address, turn: rand.IntN(1 << 16)})
	}
	// Each client has its own order, so that the clients of a lost node spread over all others.
	rand.Shuffle(len(p.nodes), func(i, j int) { p.nodes[i], p.nodes[j] = p.nodes[j], p.nodes[i] })
	for i, n := range p.nodes {
		n.next = p.nodes[(i+1)%len(p.nodes)]
	}
	p.current = p.nodes[0]
	return p
}

// reserve returns a connection to the node with room for one call.
func (p *pool) reserve(ctx context.Context, n *node, token string) (*conn, *Error) {
	for range 3 {
		p.mu.Lock()
		n.conns = slices.DeleteFunc(n.conns, func(c *conn) bool { return c.Err() != nil })
		for _, c := range n.conns {
			if c.Reserve() == nil {
				p.mu.Unlock()
				return c, nil
			}
		}
		if n.dialing == nil {
			n.dialing = &dialing{done: make(chan struct{})}
			go p.add(n, token, n.dialing)
		}
		d := n.dialing
		p.mu.Unlock()
		select {
		case <-d.done:
		case <-ctx.Done():
			return nil, connectionLost("%s does not answer", n.address).withOutcome(false)
		}
		if d.err != nil {
			return nil, d.err
		}
	}
	return nil, connectionLost("%s accepts no calls", n.address).withOutcome(false)
}

func (p *pool) add(n *node, token string, d *dialing) {
	c, err := p.connectOrReplace(n, token)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		n.conns = append(n.conns, c)
	}
	d.err, n.dialing = err, nil
	close(d.done)
}

// connect opens a connection that ends with the pool at the latest.
func (p *pool) connect(ctx context.Context, n *node) (*conn, *Error) {
	p.mu.Lock()
	n.turn++
	// The limit for a TCP connection is short for a fast failover, and grows if all nodes are slow.
	turn, limit := n.turn, time.Duration(min(10, 1<<min(4, p.slowDials/len(p.nodes))))*time.Second
	p.mu.Unlock()
	c, err := p.dial(ctx, n, turn, limit)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.slowDials, c.monitor = 0, newMonitor(p, c)
		forget := context.AfterFunc(p.open, func() { c.Close() })
		c.SetStateHook(func(*http.ClientConn) {
			if c.Err() != nil {
				forget()
			} else if c.retired.Load() && c.InFlight() == 0 {
				c.Close()
			}
		})
		return c, nil
	case isTLSMismatch(err):
		return nil, newError(ErrTLS, "cannot connect to %s: %w", n.address, err)
	case errors.Is(err, context.DeadlineExceeded):
		p.slowDials++
	}
	return nil, connectionLost("cannot connect to %s: %v", n.address, err).withOutcome(false)
}

// retire closes a connection as soon as its calls have ended.
func (p *pool) retire(c *conn) {
	p.mu.Lock()
	c.node.conns = slices.DeleteFunc(c.node.conns, func(other *conn) bool { return other == c })
	p.mu.Unlock()
	c.retired.Store(true)
	if c.InFlight() == 0 {
		go c.Close()
	}
}

// leave makes later calls use the next node. It has no effect if another call has already left this one.
func (p *pool) leave(n *node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current == n {
		p.current = n.next
	}
}

// connected returns the connection for the next call, or nil if that call has to open one.
func (p *pool) connected() *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.current.conns {
		if c.Err() == nil && c.Available() > 0 {
			return c
		}
	}
	return nil
}

// hasNextCredential reports whether a new stream would have another token or certificate than s.
func (p *pool) hasNextCredential(ctx context.Context, s *stream) bool {
	if p.token != nil {
		token, err := p.token(ctx)
		return err == nil && token != s.token
	}
	if s.conn.certificate == "" {
		return false
	}
	isPresent := func(one tls.Certificate) bool {
		return len(one.Certificate) > 0 && string(one.Certificate[0]) == s.conn.certificate
	}
	// Only a handshake shows the choice of a function, but each one costs the node time.
	if config := p.tls(); config.GetClientCertificate == nil && slices.ContainsFunc(config.Certificates, isPresent) {
		return false
	}
	probe, err := p.connect(p.open, s.conn.node)
	if err != nil {
		return false
	}
	probe.Close()
	p.mu.Lock()
	var outdated []*conn
	for _, n := range p.nodes {
		for _, c := range n.conns {
			if c.certificate != probe.certificate {
				outdated = append(outdated, c)
			}
		}
	}
	p.mu.Unlock()
	for _, c := range outdated {
		p.retire(c)
	}
	return probe.certificate != s.conn.certificate
}

// route leads one call from node to node. It is not safe for concurrent use.
type route struct {
	pool *pool
	// waits reports whether the call waits for its node. Nil: always.
	waits func() bool
	// idles reports whether a delay of seconds would do no harm. Nil: never.
	idles func() bool
	// node and stream belong to the latest attempt. stream is nil if the attempt could not connect.
	node   *node
	stream *stream
	// The other fields describe the attempts since the last progress.
	failedAt time.Time
	last     *Error
	failures int
	refusals int
	renewed  bool
}

// open begins an attempt. With a nil request, the caller sends the messages.
func (r *route) open(ctx context.Context, method string, request proto.Message) (*stream, *Error) {
	p := r.pool
	r.stream = nil
	// Each node gets one attempt without a delay.
	if excess := r.failures - len(p.nodes); excess >= 0 {
		sleep(ctx, jittered(min(time.Second, 10*time.Millisecond<<min(excess, 7))))
	}
	if err := r.ended(ctx); err != nil {
		return nil, err
	}
	var token string
	if p.token != nil {
		var err error
		if token, err = p.token(ctx); err != nil {
			return nil, newError(ErrUnauthenticated, "%w", err)
		}
	}
	p.mu.Lock()
	r.node = p.current
	p.mu.Unlock()
	c, err := p.reserve(ctx, r.node, token)
	if err == nil {
		c.monitor.wake(token, proto.Size(request))
		r.stream, err = c.open(ctx, p.tls != nil, method, token, request)
	}
	if err == nil {
		c.monitor.add(r.stream, r)
	}
	return r.stream, err
}

// ended returns an error if the context has ended or the client is closed.
func (r *route) ended(ctx context.Context) *Error {
	if r.pool.open.Err() != nil {
		return closedError()
	}
	if ctx.Err() != nil {
		return endedError(ctx, r.last)
	}
	return nil
}

// progressed resets the backoff.
func (r *route) progressed() { r.last, r.failures, r.refusals, r.renewed = nil, 0, 0, false }

// retry reports whether another attempt may avoid the error of the latest one, and chooses its node.
func (r *route) retry(ctx context.Context, err *Error) bool {
	switch {
	case err.temporary():
	case err.Reason == ErrTLS || err.limit() == "disk-reserve-bytes":
		// Other nodes may have other settings, or space. Each is tried once.
		if r.refusals++; r.refusals >= len(r.pool.nodes) {
			return false
		}
	case err.Reason == ErrUnauthenticated && r.stream != nil && !r.renewed:
		r.renewed = true
		return r.pool.hasNextCredential(ctx, r.stream)
	default:
		return false
	}
	if ctx.Err() == nil {
		r.moveOn(err)
	} else if r.last == nil && r.stream == nil {
		r.last = err
	}
	return true
}

// moveOn leaves the node of the latest attempt.
func (r *route) moveOn(err *Error) {
	if r.last = err; r.failures == 0 {
		r.failedAt = time.Now()
	}
	r.failures++
	r.pool.leave(r.node)
	// Behind a load balancer, or a name with several addresses, only a new connection leads to another node. The longer all
	// attempts fail, the rarer these connections become.
	if r.stream != nil && time.Since(r.stream.conn.openedAt) > min(max(time.Second, time.Since(r.failedAt)/2), pauseMax) {
		r.pool.retire(r.stream.conn)
	}
}

// unrepeatable lists the methods that are not sent again after an unknown outcome. A second retry could run a job once more.
var unrepeatable = map[string]bool{"JobService/RetryJob": true, "JobService/DeleteJob": true}

// call sends a unary call until a node answers or the time limit has passed.
func (p *pool) call(ctx context.Context, method string, request, response proto.Message) *Error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	r := route{pool: p}
	inDoubt := false
	for {
		s, err := r.open(ctx, method, request)
		if err == nil {
			err = s.receiveOnly(response)
		}
		if err == nil {
			return nil
		}
		inDoubt = inDoubt || err.OutcomeUnknown
		if !r.retry(ctx, err) || inDoubt && unrepeatable[method] {
			return err.withOutcome(inDoubt)
		}
	}
}

// patience returns a context that ends unless extend is called at least once in each period.
func patience(parent context.Context, period time.Duration) (ctx context.Context, extend func(), cancel func()) {
	ctx, end := context.WithCancelCause(parent)
	timer := time.AfterFunc(period, func() { end(context.DeadlineExceeded) })
	return ctx, func() { timer.Reset(period) }, func() { timer.Stop(); end(nil) }
}

// jittered shortens a delay at random, by up to half.
func jittered(delay time.Duration) time.Duration { return delay - rand.N(delay/2) }

// sleep returns false if the context ends first.
func sleep(ctx context.Context, delay time.Duration) bool {
	select {
	case <-time.After(delay):
		return true
	case <-ctx.Done():
		return false
	}
}

// wake notifies the reader of a channel with capacity 1.
func wake(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
