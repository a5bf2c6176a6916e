package gearmeshtest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

const (
	startTimeout = 2 * time.Minute
	drainTimeout = time.Minute
	pollInterval = 10 * time.Millisecond
)

// Node is a cluster of one real node, on free ports of the loopback interface.
type Node struct {
	// Endpoint is the address for [gearmesh.Config].
	Endpoint string
	// Client has the namespace in GEARMESH_NAMESPACE, as the clients of the application do.
	Client *gearmesh.Client
}

// StartNode starts `gearmesh server` with these further flags and a temporary folder, and removes it at the end of the test.
// The variable GEARMESH_TEST_PROGRAM names the program if it is not in PATH.
func StartNode(t testing.TB, flags ...string) *Node {
	t.Helper()
	program, err := exec.LookPath(cmp.Or(os.Getenv("GEARMESH_TEST_PROGRAM"), "gearmesh"))
	if err != nil {
		t.Fatalf("gearmeshtest: install the program gearmesh, or set GEARMESH_TEST_PROGRAM to its path: %v", err)
	}
	for tries := 1; ; tries++ {
		node, log := start(t, program, flags)
		if node != nil {
			return node
		}
		// Another program can take a free port before the node opens it.
		if tries == 5 || !strings.Contains(log, "in use") && !strings.Contains(log, "EADDRINUSE") {
			t.Fatalf("gearmeshtest: the node did not start:\n%s", log)
		}
	}
}

// start returns the node, or the end of its log.
func start(t testing.TB, program string, flags []string) (*Node, string) {
	t.Helper()
	addresses := freeAddresses(t, 3)
	command := exec.Command(program, append([]string{
		"server", "--id", "n1", "--data-dir", t.TempDir(), "--log-format", "json",
		"--listen-grpc", addresses[0], "--listen-peer", addresses[1], "--listen-http", addresses[2], "--listen-gearman=", "--grow-segments",
		// A single node has no rival that could depose it, so its election can be short.
		"--election-timeout-ms", "100", "--heartbeat-ms", "25",
	}, flags...)...)
	// The variables of the application must not configure the node.
	command.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "GEARMESH_") })
	log := &nodeLog{elected: make(chan struct{})}
	command.Stdout, command.Stderr, command.WaitDelay = log, log, time.Second
	untie, err := startTied(command)
	check(t, program, err)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		command.Wait()
	}()
	t.Cleanup(func() {
		untie()
		command.Process.Kill()
		<-ended
	})
	// The log shows that this node has the port. Calls then wait until it is ready.
	select {
	case <-log.elected:
		return &Node{addresses[0], connect(t, gearmesh.Config{Endpoints: addresses[:1]})}, ""
	case <-ended:
	case <-time.After(startTimeout):
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	return nil, string(log.tail)
}

func freeAddresses(t testing.TB, count int) (addresses []string) {
	t.Helper()
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, "free port", err)
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses
}

type nodeLog struct {
	elected chan struct{}
	once    sync.Once
	mu      sync.Mutex
	tail    []byte
}

func (l *nodeLog) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tail = append(l.tail, text...); bytes.Contains(l.tail, []byte(`"leader.changed"`)) {
		l.once.Do(func() { close(l.elected) })
	}
	l.tail = l.tail[max(0, len(l.tail)-4000):]
	return len(text), nil
}

// RunWorker runs a worker until the end of the test. An error of the worker fails the test.
func RunWorker(t testing.TB, worker *gearmesh.Worker) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := worker.Run(t.Context()); err != nil {
			t.Errorf("gearmeshtest: the worker has failed: %v", err)
		}
	})
	t.Cleanup(running.Wait)
}

// Drain returns when all jobs in the namespace of Client have ended, also if they have failed. It skips delays, backoffs and snoozes.
// If jobs remain after a minute, for example because their function has no worker, it fails the test.
func (n *Node) Drain(t testing.TB) {
	t.Helper()
	for begin := time.Now(); ; time.Sleep(pollInterval) {
		jobs, err := n.unfinished(t.Context())
		check(t, "Drain", err)
		if len(jobs) == 0 {
			return
		}
		if job := jobs[0]; time.Since(begin) > drainTimeout {
			t.Fatalf("gearmeshtest: jobs have not ended, for example one of %s in the state %v after %d attempts and %d snoozes",
				job.Function, job.State, job.Attempt, job.Snoozes)
		}
		// A running job may still replace or cancel a delayed one.
		if !slices.ContainsFunc(jobs, func(job *pb.Job) bool { return job.State == pb.JobState_JOB_STATE_RUNNING }) {
			check(t, "Drain", n.skipDelays(t.Context(), jobs))
		}
	}
}

// unfinished reads all pages. A job that is created meanwhile is newer than its creator, so it is on a later page.
func (n *Node) unfinished(ctx context.Context) (jobs []*pb.Job, err error) {
	states := []pb.JobState{pb.JobState_JOB_STATE_SCHEDULED, pb.JobState_JOB_STATE_QUEUED, pb.JobState_JOB_STATE_RUNNING}
	for request := (&pb.ListJobsRequest{Namespace: standin.Namespace(n.Client), States: states}); ; {
		page := new(pb.ListJobsResponse)
		err := standin.Call(ctx, n.Client, "JobService/ListJobs", request, page)
		jobs = append(jobs, page.Jobs...)
		if request.PageToken = page.NextPageToken; err != nil || request.PageToken == "" {
			return jobs, err
		}
	}
}

// skipDelays queues the delayed jobs in the order of their times.
func (n *Node) skipDelays(ctx context.Context, jobs []*pb.Job) error {
	jobs = slices.DeleteFunc(jobs, func(job *pb.Job) bool { return job.DueAt == nil })
	slices.SortStableFunc(jobs, func(a, b *pb.Job) int { return a.DueAt.AsTime().Compare(b.DueAt.AsTime()) })
	for _, job := range jobs {
		request := &pb.UpdateJobRequest{Namespace: job.Namespace, JobId: job.Id, Delay: new(durationpb.Duration), IfRevision: job.Revision}
		err := standin.Call(ctx, n.Client, "JobService/UpdateJob", request, new(pb.UpdateJobResponse))
		// These errors mean that the job has changed meanwhile.
		if err != nil && !errors.Is(err, gearmesh.ErrWrongState) && !errors.Is(err, gearmesh.ErrNotFound) {
			return fmt.Errorf("job %s: %w", job.Id, err)
		}
	}
	return nil
}
