package gearmesh

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// Config describes the connection to a cluster.
//
// If Endpoints is nil, the environment fills the fields that are not set. Otherwise only GEARMESH_NAMESPACE is read, because the
// credentials may belong to another cluster. The files that the variables name are read again for each new connection.
type Config struct {
	// Endpoints lists the nodes as host:port. Default: GEARMESH_ENDPOINT, separated by commas, or else 127.0.0.1:7730.
	Endpoints []string
	// Namespace contains all functions and jobs of the client. Default: GEARMESH_NAMESPACE, or else "default".
	Namespace string
	// Token identifies the caller. Without TLS, it is sent only to loopback addresses. Default: GEARMESH_TOKEN or GEARMESH_TOKEN_FILE.
	Token string
	// TokenFunc replaces Token for a token that changes. It is called for each call and stream, also concurrently, so it should
	// cache its result.
	TokenFunc func(ctx context.Context) (string, error)
	// TLS turns TLS on. Use its GetClientCertificate for a certificate that changes. Default: GEARMESH_TLS_CA (a file, or "system"),
	// GEARMESH_CLIENT_CERT and GEARMESH_CLIENT_KEY.
	TLS *tls.Config
	// Timeout limits the time for which a call tries the nodes without progress. It does not limit the wait for a result,
	// or the calls of a running job. Default: 30 s.
	Timeout time.Duration
	// Middleware wraps all submissions. The first one is the outermost.
	Middleware []SubmitMiddleware
}

// settings is a checked Config.
type settings struct {
	addresses []string
	namespace string
	timeout   time.Duration
	// token and tls are nil if they are not in use.
	token func(context.Context) (string, error)
	tls   func() *tls.Config
}

func (c Config) settings() (*settings, error) {
	getenv, source, endpoints := func(string) string { return "" }, "Config.Endpoints", c.Endpoints
	if endpoints == nil {
		getenv, source = os.Getenv, "GEARMESH_ENDPOINT"
		endpoints = strings.Split(cmp.Or(strings.Trim(getenv(source), ", \t\r\n"), "127.0.0.1:7730"), ",")
	}
	s := &settings{namespace: cmp.Or(c.Namespace, os.Getenv("GEARMESH_NAMESPACE"), "default"), timeout: cmp.Or(c.Timeout, 30*time.Second)}
	if s.timeout < 0 {
		return nil, fmt.Errorf("Config.Timeout: expected a positive duration, not %v", c.Timeout)
	}
	if !utf8.ValidString(s.namespace) {
		return nil, fmt.Errorf("namespace: expected UTF-8, not %q", s.namespace)
	}
	var err error
	if s.addresses, err = parseEndpoints(endpoints); err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	if c.TLS != nil {
		config := c.TLS.Clone()
		s.tls = func() *tls.Config { return config }
		// Nodes prefer a token to a certificate, so a token from the environment would override the field.
		if len(config.Certificates) > 0 || config.GetClientCertificate != nil {
			getenv = func(string) string { return "" }
		}
	} else if s.tls, err = tlsFrom(getenv); err != nil {
		return nil, err
	}
	if s.token, err = c.tokenSource(getenv, s.timeout); err != nil {
		return nil, err
	}
	for _, address := range s.addresses {
		if s.token != nil && s.tls == nil && !isLoopback(address) {
			return nil, fmt.Errorf(`a token is not sent to %s without TLS: set Config.TLS, or GEARMESH_TLS_CA to a file or to "system"`, address)
		}
	}
	return s, nil
}

// grpcScheme matches the prefixes of gRPC's address forms, for example in dns:///n1:7730.
var grpcScheme = regexp.MustCompile(`^(dns:(//[^/]*/)?|ipv[46]:)(.+:.+)$`)

func parseEndpoints(endpoints []string) ([]string, error) {
	var addresses []string
	for _, endpoint := range endpoints {
		address := grpcScheme.ReplaceAllString(strings.TrimSpace(endpoint), "$3")
		if address == "" {
			continue
		}
		host, port, err := net.SplitHostPort(address)
		number, badPort := strconv.ParseUint(port, 10, 16)
		if err != nil || badPort != nil || number == 0 || host == "" || strings.ContainsAny(host, "/@, \t") {
			return nil, fmt.Errorf("%q is not host:port, such as node1:7730 or [::1]:7730", endpoint)
		}
		addresses = append(addresses, address)
	}
	if len(addresses) == 0 {
		return nil, errors.New("at least one host:port is needed")
	}
	return addresses, nil
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

func (c Config) tokenSource(getenv func(string) string, timeout time.Duration) (func(context.Context) (string, error), error) {
	if c.TokenFunc != nil {
		if c.Token != "" {
			return nil, errors.New("Config.Token, Config.TokenFunc: set only one")
		}
		return func(ctx context.Context) (string, error) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			text, err := c.TokenFunc(ctx)
			if err != nil {
				return "", fmt.Errorf("Config.TokenFunc has failed: %w", err)
			}
			return firstToken(text, "the result of Config.TokenFunc")
		}, nil
	}
	var read func() (string, error)
	var files []string
	if c.Token != "" {
		read = func() (string, error) { return firstToken(c.Token, "Config.Token") }
	} else if text := getenv("GEARMESH_TOKEN"); text != "" {
		read = func() (string, error) { return firstToken(text, "GEARMESH_TOKEN") }
	} else if path := getenv("GEARMESH_TOKEN_FILE"); path != "" {
		files = []string{path}
		read = func() (string, error) {
			text, err := readText("GEARMESH_TOKEN_FILE", path)
			if err != nil {
				return "", err
			}
			return firstToken(string(text), fmt.Sprintf("GEARMESH_TOKEN_FILE: %q", path))
		}
	} else {
		return nil, nil
	}
	current, err := rereading(read, files...)
	return func(context.Context) (string, error) { return current(), nil }, err
}

// firstToken returns the first line that is neither empty nor a comment.
func firstToken(text, source string) (string, error) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if strings.ContainsFunc(line, func(r rune) bool { return r < '!' || r > '~' }) {
			return "", fmt.Errorf("%s does not begin with a token: expected a line of ASCII characters without spaces", source)
		}
		return line, nil
	}
	return "", fmt.Errorf("%s contains no token", source)
}

func tlsFrom(getenv func(string) string) (func() *tls.Config, error) {
	ca, cert, key := getenv("GEARMESH_TLS_CA"), getenv("GEARMESH_CLIENT_CERT"), getenv("GEARMESH_CLIENT_KEY")
	if (cert == "") != (key == "") {
		return nil, errors.New("GEARMESH_CLIENT_CERT, GEARMESH_CLIENT_KEY: set both or neither")
	}
	if ca == "" && cert == "" {
		return nil, nil
	}
	if ca == "system" {
		ca = ""
	}
	return rereading(func() (*tls.Config, error) {
		config := &tls.Config{}
		if ca != "" {
			pem, err := readText("GEARMESH_TLS_CA", ca)
			if err != nil {
				return nil, err
			}
			if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
				return nil, fmt.Errorf("GEARMESH_TLS_CA: %q contains no certificate in PEM format", ca)
			}
		}
		if cert == "" {
			return config, nil
		}
		certPEM, certErr := readText("GEARMESH_CLIENT_CERT", cert)
		keyPEM, keyErr := readText("GEARMESH_CLIENT_KEY", key)
		if err := cmp.Or(certErr, keyErr); err != nil {
			return nil, err
		}
		pair, err := tls.X509KeyPair(certPEM, keyPEM)
		if err != nil {
			return nil, fmt.Errorf("GEARMESH_CLIENT_CERT, GEARMESH_CLIENT_KEY: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
		return config, nil
	}, ca, cert, key)
}

// rereading reads a value now, and returns a function that reads it again. If that fails, for example because a renewal has
// written only a part of the files, the function returns the last valid value.
func rereading[T any](read func() (T, error), files ...string) (func() T, error) {
	value, err := read()
	var mu sync.Mutex
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		for _, path := range files {
			// A pipe can be read only once.
			if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
				return value
			}
		}
		if next, err := read(); err == nil {
			value = next
		}
		return value
	}, err
}

var (
	// secret matches an API token, a JWT, an administrator token and PEM text.
	secret = regexp.MustCompile(`^\s*(gm_[0-9a-f]{16}_|eyJ|[\w+=-]{32,}\s*$)|-----BEGIN`)
	indent = regexp.MustCompile(`(?m)^[ \t]+`)
)

// readText returns a file as UTF-8 without indentation. It accepts the encodings of Windows editors.
func readText(variable, path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil && secret.MatchString(path) {
		return nil, fmt.Errorf("%s: expected the path of a readable file; the value is not shown because it may be a secret", variable)
	}
	if problem, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("%s: cannot read %q: %w", variable, path, problem.Err)
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(text) >= 2 && order.Uint16(text) == 0xfeff {
			units := make([]uint16, len(text)/2)
			for i := range units {
				units[i] = order.Uint16(text[2*i:])
			}
			text = []byte(string(utf16.Decode(units)))
		}
	}
	return indent.ReplaceAll(bytes.TrimPrefix(text, []byte("\ufeff")), nil), err
}
