package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	pollWait    = 20 * time.Second
	callTimeout = 10 * time.Second
	extendEvery = 5 * time.Second
)

var errLeaseLost = errors.New("the lease is lost")

type lease struct {
	job     string
	token   uint64
	payload []byte
}

// leaseCalls are the calls of a worker without a stream. Each makes one attempt. A nil lease means that there is no job.
type leaseCalls interface {
	lease(ctx context.Context, request string) (*lease, error)
	extend(ctx context.Context, held *lease) error
	complete(ctx context.Context, held *lease) error
}

// leaseJobs follows the rules for a worker in docs/using/grpc.md, until stop ends. It finishes its running job.
func leaseJobs(stop context.Context, kind string, calls leaseCalls) {
	for request := rand.Text(); stop.Err() == nil; {
		var held *lease
		// A poll that is cancelled may keep a job until its lease ends, so the last one runs to its end.
		_ = repeat(context.Background(), pollWait+callTimeout, func(ctx context.Context) (err error) {
			held, err = calls.lease(ctx, request)
			return err
		})
		if held == nil {
			continue
		}
		request = rand.Text()
		running, end := context.WithCancelCause(context.Background())
		go func() {
			for sleep(running, extendEvery) {
				if err := repeat(running, callTimeout, func(ctx context.Context) error { return calls.extend(ctx, held) }); err != nil {
					end(err)
				}
			}
		}()
		isFinished := runJob(running, kind, held.payload)
		end(nil)
		if isFinished {
			_ = repeat(context.Background(), callTimeout, func(ctx context.Context) error { return calls.complete(ctx, held) })
		}
	}
}

// repeat calls until it succeeds, the lease is lost, or ctx ends.
func repeat(ctx context.Context, timeout time.Duration, call func(context.Context) error) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := call(attempt)
		cancel()
		if err == nil || errors.Is(err, errLeaseLost) || !backOff(ctx) {
			return err
		}
	}
}

// poster sends requests to one node, and to the next one after a failure.
type poster struct {
	hosts  []string
	token  string
	failed atomic.Uint32
}

// post returns an answer with its whole body. judge returns the error that an answer stands for.
func (p *poster) post(ctx context.Context, transport *http.Transport, path string, header http.Header, body []byte, judge func(*http.Response, []byte) error) (*http.Response, []byte, error) {
	failed := p.failed.Load()
	url := "https://" + p.hosts[int(failed)%len(p.hosts)] + path
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	check(err)
	request.Header = header
	request.Header.Set("Authorization", "Bearer "+p.token)
	answer, err := transport.RoundTrip(request)
	if err == nil {
		body, err = io.ReadAll(answer.Body)
		answer.Body.Close()
	}
	if err == nil {
		err = judge(answer, body)
	}
	if err != nil && !errors.Is(err, errLeaseLost) && !errors.Is(err, context.Canceled) {
		p.failed.CompareAndSwap(failed, failed+1)
	}
	return answer, body, err
}

func (c *config) newTransport() *http.Transport {
	return &http.Transport{
		TLSClientConfig:     c.tls(),
		DialContext:         (&net.Dialer{Timeout: callTimeout}).DialContext,
		TLSHandshakeTimeout: 2 * callTimeout,
		MaxConnsPerHost:     1,
		DisableCompression:  true,
	}
}
