package gearmesh

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// pingInterval is both the silence after which a connection sends a ping, and the time limit for any byte after it. A frozen node is
// thus detected well within the 10 s for which the cluster keeps a session.
var pingInterval = 2 * time.Second

// handshakeMax limits the wait for a node that has accepted the TCP connection. A busy node queues handshakes. If each attempt
// began again at the end of that queue, hardly any would succeed.
const handshakeMax = 20 * time.Second

// conn is an HTTP/2 connection to a node.
type conn struct {
	*http.ClientConn
	node    *node
	monitor *monitor
	// certificate is the client certificate that the connection has presented, in DER. Empty: none.
	certificate string
	openedAt    time.Time
	// retired is true if the connection gets no further calls.
	retired atomic.Bool
	// received counts the bytes that have arrived, including those of incomplete TLS records.
	received atomic.Int64
	// greeted is true after the handshakes, which have their own time limit.
	greeted atomic.Bool
}

// dial connects to one of the addresses of a node, and waits for its first bytes. Each turn begins with another address.
func (s *settings) dial(ctx context.Context, n *node, turn int, limit time.Duration) (*conn, error) {
	proxy, err := proxyFor(n.address, os.Getenv)
	if err != nil {
		return nil, err
	}
	if proxy != nil {
		return s.connect(ctx, n, limit, func(ctx context.Context) (net.Conn, error) { return tunnel(ctx, proxy, n.address) })
	}
	host, port, _ := net.SplitHostPort(n.address)
	ips, err := n.lookUp(ctx, host)
	for i := range ips {
		address := net.JoinHostPort(ips[(turn+i)%len(ips)], port)
		c, failure := s.connect(ctx, n, limit, func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		})
		if failure == nil {
			return c, nil
		}
		if !isTLSMismatch(err) {
			err = failure
		}
	}
	return nil, err
}

// lookUp returns the sorted addresses of the host. While the name server is slow or unavailable, it returns the previous ones.
func (n *node) lookUp(ctx context.Context, host string) ([]string, error) {
	var patience <-chan time.Time
	if n.ips.Load() != nil {
		patience = time.After(100 * time.Millisecond)
	}
	done := make(chan error, 1)
	go func() {
		// The resolver has its own time limits. A late answer serves the next connection.
		ips, err := lookUpHost(context.WithoutCancel(ctx), host)
		if failure, ok := errors.AsType[*net.DNSError](err); ok && failure.IsNotFound {
			n.ips.Store(nil)
		} else if err == nil {
			slices.Sort(ips)
			n.ips.Store(&ips)
		}
		done <- err
	}()
	err := fmt.Errorf("lookup %s: no such host", host)
	select {
	case failure := <-done:
		err = cmp.Or(failure, err)
	case <-patience:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if ips := n.ips.Load(); ips != nil {
		return *ips, nil
	}
	return nil, err
}

// lookUpHost is replaced in tests.
var lookUpHost = func(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}

var errTLSRequired = errors.New("the port requires TLS: set Config.TLS or GEARMESH_TLS_CA")

func isTLSMismatch(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plainText := errors.AsType[tls.RecordHeaderError](err)
	alert, _ := errors.AsType[*net.OpError](err)
	return untrusted || plainText || errors.Is(err, errTLSRequired) || alert != nil && alert.Op == "remote error"
}

func (s *settings) connect(ctx context.Context, n *node, limit time.Duration, open func(context.Context) (net.Conn, error)) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit+handshakeMax)
	defer cancel()
	opening, opened := context.WithTimeout(ctx, limit)
	socket, err := open(opening)
	opened()
	if err != nil {
		return nil, err
	}
	c := &conn{node: n, openedAt: time.Now()}
	socket = &liveConn{socket, c}
	if s.tls != nil {
		secure := tls.Client(socket, c.tlsConfig(s.tls()))
		if err := secure.HandshakeContext(ctx); err != nil {
			socket.Close()
			if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
				return nil, fmt.Errorf("the port does not offer TLS: %w", err)
			}
			return nil, err
		}
		socket = secure
	}
	err = c.greet(ctx, socket)
	if err == nil {
		return c, nil
	}
	socket.Close()
	if s.tls == nil && ctx.Err() == nil && offersTLS(ctx, n, open) {
		// A proxy also drops connections while its node is down, so TLS is the cause only if plain text fails once more.
		if socket, err = open(ctx); err != nil {
			return nil, err
		}
		if err = c.greet(ctx, &liveConn{socket, c}); err == nil {
			return c, nil
		}
		socket.Close()
		if ctx.Err() == nil {
			return nil, errTLSRequired
		}
	}
	return nil, err
}

// tlsConfig adapts a configuration to the node, and records which client certificate the handshake presents.
func (c *conn) tlsConfig(given *tls.Config) *tls.Config {
	config := given.Clone()
	config.NextProtos = []string{"h2"}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(c.node.address)
	}
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (chosen *tls.Certificate, err error) {
		chosen = new(tls.Certificate)
		if given.GetClientCertificate != nil {
			chosen, err = given.GetClientCertificate(request)
		} else if len(given.Certificates) > 0 {
			// If none fits, the node's refusal of the first one explains more than a missing certificate.
			fits := func(one tls.Certificate) bool { return request.SupportsCertificate(&one) == nil }
			chosen = &given.Certificates[max(0, slices.IndexFunc(given.Certificates, fits))]
		}
		if chosen != nil && len(chosen.Certificate) > 0 {
			c.certificate = string(chosen.Certificate[0])
		}
		return chosen, err
	}
	return config
}

// greet starts HTTP/2 and waits for the first bytes of the node. The kernel accepts connections even for a frozen process.
func (c *conn) greet(ctx context.Context, socket net.Conn) (err error) {
	watched := &firstRead{Conn: socket, result: make(chan error, 1)}
	transport := &http.Transport{
		// The socket is already encrypted if necessary.
		DialContext:        func(context.Context, string, string) (net.Conn, error) { return watched, nil },
		Protocols:          new(http.Protocols),
		HTTP2:              &http.HTTP2Config{SendPingTimeout: pingInterval, PingTimeout: time.Hour},
		DisableCompression: true,
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	if c.ClientConn, err = transport.NewClientConn(ctx, "http", c.node.address); err != nil {
		return err
	}
	select {
	case err = <-watched.result:
		if err != nil {
			return fmt.Errorf("the connection was closed before the first answer: %w", err)
		}
		c.greeted.Store(true)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the node does not answer: %w", ctx.Err())
	}
}

// liveConn fails if nothing arrives for two ping intervals. The timeout of net/http would also end a slow connection, on which the
// answer to a ping waits behind data.
type liveConn struct {
	net.Conn
	of *conn
}

func (l *liveConn) Read(buffer []byte) (n int, err error) {
	// Each interval has its own deadline, so that a suspended process does not blame its node.
	for silent := 0; silent < 2; {
		l.SetReadDeadline(time.Now().Add(pingInterval))
		if n, err = l.Conn.Read(buffer); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if l.of.greeted.Load() {
			silent++
		}
	}
	l.of.received.Add(int64(n))
	return n, err
}

// firstRead reports the result of the first read of a connection.
type firstRead struct {
	net.Conn
	once   sync.Once
	result chan error
}

func (f *firstRead) Read(buffer []byte) (int, error) {
	n, err := f.Conn.Read(buffer)
	f.once.Do(func() {
		if strings.HasPrefix(string(buffer[:min(n, 5)]), "HTTP/") {
			f.result <- errors.New("the port speaks HTTP/1, not gRPC")
		} else {
			f.result <- err
		}
	})
	return n, err
}

// offersTLS reports whether the port answers a TLS handshake. It sends no credential.
func offersTLS(ctx context.Context, n *node, open func(context.Context) (net.Conn, error)) bool {
	socket, err := open(ctx)
	if err != nil {
		return false
	}
	defer socket.Close()
	host, _, _ := net.SplitHostPort(n.address)
	err = tls.Client(socket, &tls.Config{ServerName: host, NextProtos: []string{"h2"}}).HandshakeContext(ctx)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return err == nil || untrusted
}

// proxyFor returns the proxy for an address, or nil. It ignores http_proxy and https_proxy, which are meant for web traffic.
func proxyFor(address string, getenv func(string) string) (*url.URL, error) {
	given := getenv("grpc_proxy")
	if given == "" || isLoopback(address) {
		return nil, nil
	}
	host, _, _ := net.SplitHostPort(address)
	exceptions := getenv("no_grpc_proxy")
	if exceptions == "" {
		exceptions = getenv("no_proxy")
	}
	for entry := range strings.SplitSeq(exceptions, ",") {
		entry = strings.TrimPrefix(strings.TrimSpace(entry), ".")
		_, network, _ := net.ParseCIDR(entry)
		if entry == "*" || strings.HasSuffix("."+host, "."+entry) && entry != "" || network != nil && network.Contains(net.ParseIP(host)) {
			return nil, nil
		}
	}
	proxy, err := url.Parse(given)
	if err != nil || proxy.Scheme != "http" || proxy.Hostname() == "" {
		return nil, errors.New("grpc_proxy: expected http://host:port")
	}
	if proxy.Port() == "" {
		proxy.Host += ":80"
	}
	return proxy, nil
}

// tunnel connects through an HTTP proxy.
func tunnel(ctx context.Context, proxy *url.URL, address string) (net.Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", proxy.Host)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if proxy.User != nil {
		password, _ := proxy.User.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(proxy.User.Username()+":"+password)))
	}
	reader := bufio.NewReader(socket)
	var response *http.Response
	if err = request.Write(socket); err == nil {
		response, err = http.ReadResponse(reader, request)
	}
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	if err != nil {
		socket.Close()
		return nil, fmt.Errorf("proxy %s: %w", proxy.Host, cmp.Or(ctx.Err(), err))
	}
	return &bufferedConn{socket, reader}, nil
}

// bufferedConn keeps the bytes that were read together with the answer of a proxy.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (b *bufferedConn) Read(buffer []byte) (int, error) { return b.reader.Read(buffer) }
