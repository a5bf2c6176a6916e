// Command program plays many workers, or many clients, or a balancer. Each worker and client has its own connections.
//
// The argument is the JSON of a config. Each event of a job is one line of the output: EVENT KIND JOB [DETAIL]. SIGTERM stops the
// program as a deploy would. test/fleet/processes.ts has the other side.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

// addresses are the ports of one node, or of the balancer.
type addresses struct {
	GRPC, HTTP, Gearman string
}

type config struct {
	// Role is "work", "submit" or "balance".
	Role string
	// Nodes are the addresses that the program connects to.
	Nodes []addresses
	// Listen has the ports of the balancer.
	Listen    addresses
	CA, Token string
	// Workers is the number of workers of each kind. The name of a kind is also that of its function.
	Workers map[string]int
	// JobMsMax is the duration of the longest job of each kind.
	JobMsMax map[string]int
	// BusyShare is the share of the workers that the submitted jobs occupy.
	BusyShare float64
	// SameOrder makes all plain workers begin at the first node, as those with one list in their configuration do.
	SameOrder bool

	authorities *x509.CertPool
}

func main() {
	c := config{authorities: x509.NewCertPool()}
	check(json.Unmarshal([]byte(os.Args[1]), &c))
	c.authorities.AppendCertsFromPEM([]byte(c.CA))
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	switch c.Role {
	case "work":
		c.work(ctx)
	case "submit":
		c.submit(ctx)
	case "balance":
		c.balance(ctx)
	}
}

func (c *config) work(ctx context.Context) {
	kinds := map[string]func(context.Context){
		"go":      c.sdkWorker,
		"grpc":    func(ctx context.Context) { leaseJobs(ctx, "grpc", c.newGRPCCalls()) },
		"http":    func(ctx context.Context) { leaseJobs(ctx, "http", c.newHTTPCalls()) },
		"gearman": c.gearmanWorker,
	}
	var workers sync.WaitGroup
	for kind, run := range kinds {
		for range c.Workers[kind] {
			workers.Go(func() { run(ctx) })
		}
	}
	workers.Wait()
}

func (c *config) tls() *tls.Config {
	return &tls.Config{RootCAs: c.authorities}
}

// ownOrder returns the nodes in the order in which one worker tries them.
func (c *config) ownOrder() []addresses {
	nodes := slices.Clone(c.Nodes)
	if !c.SameOrder {
		rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	}
	return nodes
}

// runJob takes the time that the payload names. It returns false if ctx ends first.
func runJob(ctx context.Context, kind string, payload []byte) bool {
	var job string
	var ms int
	_, err := fmt.Sscan(string(payload), &job, &ms)
	check(err)
	fmt.Println("started", kind, job)
	if !sleep(ctx, time.Duration(ms)*time.Millisecond) {
		fmt.Println("aborted", kind, job, context.Cause(ctx))
		return false
	}
	fmt.Println("finished", kind, job)
	return true
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// backOff is the pause after a failed call that docs/using/grpc.md prescribes.
func backOff(ctx context.Context) bool {
	return sleep(ctx, 100*time.Millisecond+rand.N(400*time.Millisecond))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
