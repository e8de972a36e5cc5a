package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/metrics"
)

const (
	maxEvent       = 1 << 20 // bytes
	requestTimeout = 10 * time.Second
)

func (s *service) routes(n call.Host) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.Collector(n))

	mux := http.NewServeMux()
	mux.Handle("POST /events/{key}", handle(n, s.submit))
	mux.Handle("GET /deliveries/{id}", handle(n, s.outcome))
	mux.Handle("POST /deliveries/{id}/retry", handle(n, s.retry))
	mux.Handle("GET /failures", handle(n, s.listFailures))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return http.MaxBytesHandler(mux, maxEvent)
}

// reply is the status of a response, and the value of its JSON body.
type reply struct {
	status int
	body   any
}

func accepted(job *call.Job[Receipt]) reply {
	return reply{http.StatusAccepted, map[string]string{"path": "/deliveries/" + job.ID}}
}

// submit accepts an event. After an error, the key makes it safe for the client to try again, on any machine.
func (s *service) submit(ctx context.Context, n call.Host, r *http.Request) (reply, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return reply{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	job, err := s.deliver.Submit(ctx, n, Event{Body: string(body)},
		call.Key(r.PathValue("key")), call.Tries(20), call.Backoff(time.Minute, 6*time.Hour))
	if err != nil {
		return reply{}, err
	}
	return accepted(job), nil
}

// outcome returns the receipt of a delivery, or its progress if it has not ended.
func (s *service) outcome(ctx context.Context, n call.Host, r *http.Request) (reply, error) {
	job := s.deliver.Job(n, r.PathValue("id"))
	progress, err := job.Progress(ctx)
	if err != nil {
		return reply{}, err
	}
	if !progress.State.Ended() {
		return reply{http.StatusAccepted, progress}, nil
	}
	receipt, err := job.Wait(ctx)
	return reply{http.StatusOK, receipt}, err
}

// retry submits a failed delivery again. A repeated request returns the same new delivery.
func (s *service) retry(ctx context.Context, n call.Host, r *http.Request) (reply, error) {
	job, err := s.deliver.Job(n, r.PathValue("id")).Retry(ctx)
	if err != nil {
		return reply{}, err
	}
	return accepted(job), nil
}

func (s *service) listFailures(ctx context.Context, n call.Host, _ *http.Request) (reply, error) {
	failed, err := s.failures(ctx, n)
	return reply{http.StatusOK, failed}, err
}

// handle gives a route its deadline, and writes its reply or its error.
func handle(n call.Host, route func(context.Context, call.Host, *http.Request) (reply, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		out, err := route(ctx, n, r)
		if err != nil {
			http.Error(w, err.Error(), statusOf(err))
			return
		}

		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(out.status)
		_ = json.NewEncoder(w).Encode(out.body) // it fails only if the client has gone
	}
}

func statusOf(err error) int {
	switch {
	case errors.Is(err, api.ErrUnreachable): // the job may exist, so this is never a 404
		return http.StatusServiceUnavailable
	case errors.Is(err, api.ErrUnknownJob):
		return http.StatusNotFound
	case errors.Is(err, api.ErrInput):
		return http.StatusBadRequest
	case errors.Is(err, api.ErrNotFinished), errors.Is(err, api.ErrEnded):
		return http.StatusConflict
	case errors.Is(err, api.ErrJobFailed):
		return http.StatusUnprocessableEntity
	case errors.Is(err, context.DeadlineExceeded):
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}
