package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

const (
	// sdkClients is the number of long-lived applications that submit with the SDK.
	sdkClients = 8
	// One of webEvery jobs comes from a web request, which opens a new connection to the HTTP API.
	webEvery = 20
	// submitTimeout is the default of the SDKs.
	submitTimeout = 30 * time.Second
)

// submit sends the jobs of each kind at a fixed rate, whatever the cluster does, until stop ends.
func (c *config) submit(stop context.Context) {
	clients := make([]*gearmesh.Client, sdkClients)
	for i := range clients {
		clients[i] = c.connect()
	}
	var calls sync.WaitGroup
	for kind, workers := range c.Workers {
		if workers == 0 {
			continue
		}
		meanJob := time.Duration(c.JobMsMax[kind]) * time.Millisecond / 2
		ticks := time.Tick(time.Duration(float64(meanJob) / (float64(workers) * c.BusyShare)))
		calls.Go(func() {
			for number := 0; stop.Err() == nil; number++ {
				calls.Go(func() { c.submitOne(clients[rand.N(sdkClients)], kind, number) })
				<-ticks
			}
		})
	}
	calls.Wait()
}

func (c *config) submitOne(client *gearmesh.Client, kind string, number int) {
	job := fmt.Sprint(kind, "-", number)
	payload := fmt.Append(nil, job, " ", rand.N(c.JobMsMax[kind]))
	ctx, cancel := context.WithTimeout(context.Background(), submitTimeout)
	defer cancel()
	fmt.Println("submitted", kind, job)
	var err error
	if number%webEvery == 0 {
		err = c.submitFromWeb(ctx, kind, job, payload)
	} else {
		_, err = gearmesh.Function[[]byte, struct{}](kind).Submit(ctx, client, payload)
	}
	if err != nil {
		fmt.Println("rejected", kind, job, err)
	} else {
		fmt.Println("accepted", kind, job)
	}
}

func (c *config) submitFromWeb(ctx context.Context, kind, job string, payload []byte) error {
	web, transport := c.newHTTPPoster(), c.newTransport()
	transport.DisableKeepAlives = true
	return repeat(ctx, callTimeout, func(ctx context.Context) error {
		fmt.Println("dialed", kind, job)
		_, _, err := web.post(ctx, transport, "/v1/submit/"+kind, http.Header{"Idempotency-Key": {job}}, payload, httpError)
		return err
	})
}
