package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/node/call"
)

// webhookTimeout bounds a request to the webhook, so that a delivery ends within gracePeriod.
const webhookTimeout = 10 * time.Second

// Event is what a client has sent.
type Event struct {
	Body string `json:"body"`
}

// Receipt is the webhook's answer to an event that it has accepted.
type Receipt struct {
	Status int `json:"status"`
}

// service holds the functions that every node runs, and what they need.
type service struct {
	webhook string
	client  *http.Client

	deliver *call.Func[Event, Receipt]
	digest  *call.Func[time.Time, Receipt]
}

func newService(webhook string, client *http.Client) *service {
	s := &service{webhook: webhook, client: client}
	s.deliver = call.Define("deliver@1", s.post)
	s.digest = call.Define("digest@1", s.postDigest)
	return s
}

// post makes one attempt to deliver an event.
func (s *service) post(ctx context.Context, event Event) (Receipt, error) {
	ctx, cancel := context.WithTimeout(ctx, webhookTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.webhook, strings.NewReader(event.Body))
	if err != nil {
		return Receipt{}, call.Permanent(err)
	}
	request.Header.Set("Idempotency-Key", call.ID(ctx)) // a call runs at least once

	response, err := s.client.Do(request)
	if err != nil {
		return Receipt{}, err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return Receipt{}, refusal(response)
	}
	return Receipt{Status: response.StatusCode}, nil
}

// refusal returns the error for a response, which also decides whether and when the next attempt starts.
func refusal(response *http.Response) error {
	status := response.StatusCode
	err := fmt.Errorf("the webhook answered with status %d", status)
	isTemporary := status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
	if !isTemporary {
		return call.Permanent(err)
	}
	if seconds, _ := strconv.Atoi(response.Header.Get("Retry-After")); seconds > 0 {
		return call.RetryAfter(time.Duration(seconds)*time.Second, err)
	}
	return err
}

// failures returns the deliveries that have failed and have not been retried, newest first.
func (s *service) failures(ctx context.Context, n call.Host) ([]call.Info[Event], error) {
	failed := []call.Info[Event]{}
	for info, err := range s.deliver.List(ctx, n, call.Failed) {
		if err != nil && info.ID == "" {
			return nil, err
		}
		if err != nil { // it concerns only this call
			info.Error = err.Error()
		}
		if info.RetriedBy == "" {
			failed = append(failed, info)
		}
	}
	return failed, nil
}

// postDigest tells the webhook how many deliveries need attention.
func (s *service) postDigest(ctx context.Context, due time.Time) (Receipt, error) {
	failed, err := s.failures(ctx, call.Node(ctx))
	if err != nil {
		return Receipt{}, err
	}
	body := fmt.Sprintf("failed deliveries at %s: %d", due.Format(time.RFC3339), len(failed))
	return s.post(ctx, Event{Body: body})
}

// scheduleDigests keeps the next period's digest submitted until ctx ends. Every node does so several times in each
// period, which also makes up for a failed submission. The key makes all those calls one job.
func (s *service) scheduleDigests(ctx context.Context, n call.Host, period time.Duration) {
	for {
		next := time.Now().UTC().Truncate(period).Add(period)
		key := call.Key(next.Format(time.RFC3339))
		_, err := s.digest.Submit(ctx, n, next, key, call.After(time.Until(next)))
		if err != nil && ctx.Err() == nil {
			log.Printf("scheduling the digest: %v", err)
		}

		select {
		case <-time.After(period / 4):
		case <-ctx.Done():
			return
		}
	}
}
