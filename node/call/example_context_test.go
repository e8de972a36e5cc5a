package call_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

// A function makes subtasks through the node that runs it.
func ExampleNode() {
	sumOfSquares := call.Define("sum-of-squares@1", func(ctx context.Context, numbers []int) (sum int, _ error) {
		squares, err := square.Map(ctx, call.Node(ctx), numbers)
		for _, s := range squares {
			sum += s
		}
		return sum, err
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(sumOfSquares, square)})
	defer stop()
	ctx := context.Background()

	job, err := sumOfSquares.Submit(ctx, n, []int{1, 2, 3})
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: 14 <nil>
}

// All attempts of a call have the same ID, so another service can recognize a repeated request.
func ExampleID() {
	charge := call.Define("charge@1", func(ctx context.Context, _ int) (idempotencyKey string, _ error) {
		return call.ID(ctx), nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(charge)})
	defer stop()
	ctx := context.Background()

	job, err := charge.Submit(ctx, n, 100)
	exitOnError(err)
	idempotencyKey, err := job.Wait(ctx)
	exitOnError(err)
	fmt.Println(idempotencyKey == job.ID)
	// Output: true
}

func ExampleAttempt() {
	fetch := call.Define("fetch@1", func(ctx context.Context, file string) (string, error) {
		if call.Attempt(ctx) == 1 {
			return "", errors.New("the primary server is down")
		}
		return file + " from the mirror", nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(fetch)})
	defer stop()
	ctx := context.Background()

	job, err := fetch.Submit(ctx, n, "index.html", call.Backoff(time.Millisecond, time.Second))
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: index.html from the mirror <nil>
}

func ExampleReport() {
	render := call.Define("render@1", func(ctx context.Context, frames int64) (string, error) {
		for frame := range frames {
			call.Report(ctx, frame+1, frames) // Job.Progress returns the latest report
		}
		return fmt.Sprint(frames, " frames"), nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(render)})
	defer stop()
	ctx := context.Background()

	job, err := render.Submit(ctx, n, 24)
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: 24 frames <nil>
}

// The error of a failed call has its log.
func ExampleLogger() {
	resize := call.Define("resize@1", func(ctx context.Context, file string) (bool, error) {
		call.Logger(ctx).Info("opening", "file", file)
		return false, call.Permanent(errors.New("not an image"))
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(resize)})
	defer stop()
	ctx := context.Background()

	job, err := resize.Submit(ctx, n, "cat.txt")
	exitOnError(err)
	_, err = job.Wait(ctx)
	if failed, ok := errors.AsType[*call.Error](err); ok {
		fmt.Println(strings.Contains(failed.Log, "msg=opening file=cat.txt"))
	}
	// Output: true
}

func ExamplePermanent() {
	send := call.Define("send@1", func(ctx context.Context, _ string) (bool, error) {
		fmt.Println("attempt", call.Attempt(ctx))
		return false, call.Permanent(errors.New("no such mailbox"))
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(send)})
	defer stop()
	ctx := context.Background()

	job, err := send.Submit(ctx, n, "nobody@example.com", call.Tries(10))
	exitOnError(err)
	_, err = job.Wait(ctx)
	fmt.Println("failed:", err != nil)
	// Output:
	// attempt 1
	// failed: true
}

// The second attempt starts after the delay that the function has returned, and not after an hour.
func ExampleRetryAfter() {
	send := call.Define("send@1", func(ctx context.Context, _ string) (string, error) {
		if call.Attempt(ctx) == 1 {
			return "", call.RetryAfter(10*time.Millisecond, errors.New("too many requests"))
		}
		return "sent", nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(send)})
	defer stop()
	ctx := context.Background()

	job, err := send.Submit(ctx, n, "ada@example.com", call.Backoff(time.Hour, time.Hour))
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: sent <nil>
}
