package call_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

func ExampleJob_Wait() {
	charge := call.Define("charge@1", func(context.Context, int) (string, error) {
		return "", errors.New("the card has expired")
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(charge)})
	defer stop()
	ctx := context.Background()

	job, err := charge.Submit(ctx, n, 100, call.Tries(1))
	exitOnError(err)
	_, err = job.Wait(ctx)
	if failed, ok := errors.AsType[*call.Error](err); ok {
		fmt.Println(failed.Text)
	}
	// Output: the card has expired
}

func ExampleJob_Cancel() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	job, err := square.Submit(ctx, n, 3, call.After(time.Hour))
	exitOnError(err)
	exitOnError(job.Cancel(ctx))

	_, err = job.Wait(ctx)
	fmt.Println(errors.Is(err, call.ErrCanceled))
	// Output: true
}

func ExampleJob_Retry() {
	var hasPaper atomic.Bool
	printPage := call.Define("print@1", func(_ context.Context, page string) (string, error) {
		if !hasPaper.Load() {
			return "", errors.New("out of paper")
		}
		return "printed " + page, nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(printPage)})
	defer stop()
	ctx := context.Background()

	job, err := printPage.Submit(ctx, n, "the invoice", call.Tries(1))
	exitOnError(err)
	_, err = job.Wait(ctx)
	fmt.Println("failed:", err != nil)

	hasPaper.Store(true)
	retried, err := job.Retry(ctx)
	exitOnError(err)
	fmt.Println(retried.Wait(ctx))

	again, err := job.Retry(ctx)
	exitOnError(err)
	fmt.Println("the same job:", again.ID == retried.ID)
	// Output:
	// failed: true
	// printed the invoice <nil>
	// the same job: true
}

func ExampleJob_Progress() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	job, err := square.SubmitAll(ctx, n, []int{1, 2, 3}, call.After(time.Hour))
	exitOnError(err)
	progress, err := job.Progress(ctx)
	exitOnError(err)
	fmt.Println(progress.Done, "of", progress.Total, "items")
	// Output: 0 of 3 items
}
