// This program makes the durable calls of 155df3e6e.sh, which builds it against that release. It runs the node in the
// directory "desk", and prints the IDs of its calls as a JSON object.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"math"
	"os"
	"sync"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

const (
	queued = 80 // the calls in one queue
	window = 32 // the most of them that the release keeps in memory
)

type sample struct {
	Text    string
	Bytes   []byte          `json:",omitempty"`
	Number  float64         `json:",omitempty"`
	Weights map[float64]int `json:",omitempty"`
}

// The release stores the first two samples as JSON, and the others as CBOR.
var samples = []sample{
	{Text: "<é\u2028\ufffd>", Number: 0.1},
	{Bytes: []byte{0, 255}},
	{Text: "caf\xe9.txt"},
	{Number: math.Inf(1)},
	{Weights: map[float64]int{0.5: 1}},
}

var (
	square = call.Define("square@1", func(_ context.Context, n int) (int, error) {
		if n < 0 {
			return 0, errors.New("the number is negative")
		}
		return n * n, nil
	})
	echo = call.Define("echo@1", func(_ context.Context, s sample) (sample, error) { return s, nil })
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	parked := &parkingLog{}
	n := must(node.Start(ctx, node.Config{
		Dir: "desk", Name: "desk", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, Slots: 2,
		Funcs: call.Funcs(square, echo), Logger: slog.New(parked),
	}))

	ids := map[string]string{}
	makeStartedCalls(ctx, n, ids)
	check(n.Pause(ctx, 0))
	makeWaitingCalls(ctx, n, ids)
	await(ctx, func() bool { return parked.count(ids) >= queued-window })
	check(n.Close())
	check(json.NewEncoder(os.Stdout).Encode(ids))
}

func makeStartedCalls(ctx context.Context, n *node.Node, ids map[string]string) {
	for i, s := range samples {
		job := must(echo.Submit(ctx, n, s))
		must(job.Wait(ctx))
		ids[fmt.Sprint("ended sample ", i)] = job.ID
	}

	partial := must(square.SubmitAll(ctx, n, []int{2, -3, 4}, call.Tries(1)))
	if _, err := partial.Wait(ctx); !errors.As(err, new(call.Errors)) {
		log.Fatalf("the job with a failing item returned %v", err)
	}
	ids["partial"] = partial.ID

	backoff := must(square.Submit(ctx, n, -5, call.Backoff(time.Hour, time.Hour)))
	ids["backoff"] = backoff.ID
	await(ctx, func() bool {
		for info, err := range square.List(ctx, n, call.Open) {
			check(err)
			return info.Attempts == 1
		}
		return false
	})
}

// makeWaitingCalls needs a paused node.
func makeWaitingCalls(ctx context.Context, n *node.Node, ids map[string]string) {
	for i := range queued {
		ids[fmt.Sprint("queued ", i)] = must(square.Submit(ctx, n, i)).ID
	}
	for i, s := range samples {
		ids[fmt.Sprint("waiting sample ", i)] = must(echo.Submit(ctx, n, s, call.Key(fmt.Sprint("<é\xff>", i)))).ID
	}
	ids["all samples"] = must(echo.SubmitAll(ctx, n, samples)).ID
	ids["delayed"] = must(square.Submit(ctx, n, 6, call.After(time.Hour))).ID
}

// parkingLog is a slog.Handler that collects the values in the messages about parked jobs.
type parkingLog struct{ values sync.Map }

func (l *parkingLog) Enabled(context.Context, slog.Level) bool { return true }
func (l *parkingLog) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l *parkingLog) WithGroup(string) slog.Handler            { return l }

func (l *parkingLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "job parked" {
		for a := range r.Attrs {
			l.values.Store(a.Value.String(), true)
		}
	}
	return nil
}

// count returns how many of the jobs were parked.
func (l *parkingLog) count(ids map[string]string) (n int) {
	for _, id := range ids {
		if _, ok := l.values.Load(id); ok {
			n++
		}
	}
	return n
}

func await(ctx context.Context, holds func() bool) {
	for !holds() {
		check(ctx.Err())
		time.Sleep(100 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
