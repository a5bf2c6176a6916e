package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/connectivity"
	"google.golang.org/protobuf/encoding/protowire"
)

// cycles is a load of the benchmark: each client submits one job and waits, and each worker has one call with outcomes in flight.
type cycles struct {
	Seconds                        float64
	Function                       string
	PayloadBytes, Workers, Backlog int
}

// runCycles prints the JSON of its result when all jobs have completed. Any failed call ends the program.
func (c *config) runCycles() {
	connect := func(count int) (all []*grpcCalls) {
		for range count {
			calls := c.newGRPCCalls(origin{token: c.Token}, 0)
			channel := calls.channels[0]
			for channel.Connect(); channel.GetState() != connectivity.Ready; {
				time.Sleep(time.Millisecond)
			}
			all = append(all, calls)
		}
		return all
	}
	clients, workers := connect(c.Clients), connect(c.Cycles.Workers)
	backlog := make(chan struct{}, c.Cycles.Backlog)
	waits := make([][]float64, len(clients))
	var jobs atomic.Int64
	var running sync.WaitGroup
	began, cpuBefore := time.Now(), cpuTime()
	for _, worker := range workers {
		go c.workInBatches(worker, backlog, &running)
	}
	for i, client := range clients {
		running.Go(func() {
			payload := make([]byte, c.Cycles.PayloadBytes)
			for time.Since(began).Seconds() < c.Cycles.Seconds {
				backlog <- struct{}{}
				running.Add(1)
				rand.Read(payload)
				sent := time.Now()
				ctx, cancel := context.WithTimeout(context.Background(), c.deadline())
				check(client.submit(ctx, newULID(), c.Cycles.Function, payload))
				cancel()
				waits[i] = append(waits[i], time.Since(sent).Seconds()*1_000)
				jobs.Add(1)
			}
		})
	}
	running.Wait()
	result := map[string]any{"jobs": jobs.Load(), "seconds": time.Since(began).Seconds(), "cpuUs": cpuTime() - cpuBefore, "waits": waits}
	check(json.NewEncoder(os.Stdout).Encode(result))
}

func (c *config) workInBatches(calls *grpcCalls, backlog chan struct{}, running *sync.WaitGroup) {
	const complete = 1
	call := func(method string, request message) message {
		ctx, cancel := context.WithTimeout(context.Background(), pollWait+c.deadline())
		defer cancel()
		answer, err := calls.call(ctx, "/gearmesh.v1.WorkerService/"+method, request)
		check(err)
		return answer
	}
	for leased := (message{}); ; {
		request := leaseRequest(c.Cycles.Function, newULID()).withNumber(4, uint64(c.Slots))
		if len(leased) == 0 {
			leased = call("LeaseJobs", request.with(5, string(message{}.withNumber(1, uint64(pollWait.Seconds())))))
			continue
		}
		var outcomes message
		for _, job := range leased.all(1) {
			token, _ := protowire.ConsumeVarint(job.field(1))
			outcomes = outcomes.with(2, string(message{}.withNumber(1, token).with(2, string(job.bytes(2))).withNumber(3, complete)))
		}
		if len(outcomes) == 0 {
			leased = nil
			continue
		}
		answer := call("ReportOutcomes", outcomes.with(3, string(request)))
		for _, result := range answer.all(1) {
			if result.field(3) != nil {
				log.Fatal("an outcome was rejected: ", string(result.bytes(3).bytes(2)))
			}
			<-backlog
			running.Done()
		}
		leased = answer.bytes(2)
	}
}

// all returns the messages of a repeated field.
func (m message) all(number protowire.Number) (found []message) {
	for len(m) > 0 {
		own, _, size := protowire.ConsumeField(m)
		if own == number {
			found = append(found, m[:size].bytes(number))
		}
		m = m[size:]
	}
	return found
}

// cpuTime returns that of this process, in microseconds.
func cpuTime() int64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return (usage.Utime.Nano() + usage.Stime.Nano()) / 1_000
}
