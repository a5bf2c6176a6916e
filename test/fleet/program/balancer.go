package main

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// balance passes each connection to a random ready node, as a Service of Kubernetes does. Its view of readiness lags, and it
// never tries a second node.
func (c *config) balance(stop context.Context) {
	ready := make([]atomic.Bool, len(c.Nodes))
	for i, node := range c.Nodes {
		go func() {
			probes := http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
			for failures := 0; sleep(stop, time.Second); {
				answer, err := probes.Get("http://" + node.HTTP + "/readyz")
				failures++
				if err == nil {
					answer.Body.Close()
					if answer.StatusCode == http.StatusOK {
						failures = 0
					}
				}
				ready[i].Store(failures == 0 || failures == 1 && ready[i].Load())
			}
		}()
	}
	for _, port := range []func(addresses) string{
		func(a addresses) string { return a.GRPC },
		func(a addresses) string { return a.HTTP },
		func(a addresses) string { return a.Gearman },
	} {
		listener, err := net.Listen("tcp", port(c.Listen))
		check(err)
		go func() {
			for {
				client, err := listener.Accept()
				check(err)
				go func() {
					defer client.Close()
					for _, i := range rand.Perm(len(c.Nodes)) {
						if ready[i].Load() {
							relay(client, port(c.Nodes[i]))
							return
						}
					}
				}()
			}
		}()
	}
	<-stop.Done()
}

func relay(client net.Conn, address string) {
	node, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer node.Close()
	go func() {
		pass(node, client)
		node.Close()
	}()
	pass(client, node)
}

// pass hides the types of the connections, because io.Copy would otherwise keep a pipe, which has two descriptors, for each direction.
func pass(to io.Writer, from io.Reader) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 4096))
}
