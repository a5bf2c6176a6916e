package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
)

// httpCalls keeps two connections, as the package for PHP does: one for its requests for jobs, and one for its outcomes.
type httpCalls struct {
	*poster
	polls, outcomes *http.Transport
}

func (c *config) newHTTPPoster() *poster {
	p := &poster{token: c.Token}
	for _, node := range c.ownOrder() {
		p.hosts = append(p.hosts, node.HTTP)
	}
	return p
}

func (c *config) newHTTPCalls() leaseCalls {
	return &httpCalls{c.newHTTPPoster(), c.newTransport(), c.newTransport()}
}

func httpError(answer *http.Response, body []byte) error {
	switch {
	case answer.StatusCode < 300:
		return nil
	case bytes.Contains(body, []byte("LEASE_LOST")) || answer.StatusCode == http.StatusNotFound:
		return errLeaseLost
	}
	return errors.New(answer.Status)
}

func (h *httpCalls) lease(ctx context.Context, request string) (*lease, error) {
	path := fmt.Sprintf("/v1/lease?function=http&wait=%v&once=%s", pollWait, request)
	answer, payload, err := h.post(ctx, h.polls, path, http.Header{}, nil, httpError)
	if err != nil || answer.StatusCode == http.StatusNoContent {
		return nil, err
	}
	token, err := strconv.ParseUint(answer.Header.Get("Gearmesh-Lease"), 10, 64)
	check(err)
	return &lease{answer.Header.Get("Gearmesh-Job"), token, payload}, nil
}

func (h *httpCalls) extend(ctx context.Context, held *lease) error {
	return h.report(ctx, held, "extend")
}

func (h *httpCalls) complete(ctx context.Context, held *lease) error {
	return h.report(ctx, held, "done")
}

func (h *httpCalls) report(ctx context.Context, held *lease, verb string) error {
	_, _, err := h.post(ctx, h.outcomes, fmt.Sprintf("/v1/jobs/%s/%s?lease=%d", held.job, verb, held.token), http.Header{}, nil, httpError)
	return err
}
