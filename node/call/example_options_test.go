package call_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
	"github.com/meshnode/meshnode/protocol"
)

func ExampleTries() {
	ping := call.Define("ping@1", func(ctx context.Context, _ string) (bool, error) {
		fmt.Println("attempt", call.Attempt(ctx))
		return false, errors.New("no answer")
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(ping)})
	defer stop()
	ctx := context.Background()

	job, err := ping.Submit(ctx, n, "printer", call.Tries(2))
	exitOnError(err)
	_, err = job.Wait(ctx)
	fmt.Println("failed:", err != nil)
	// Output:
	// attempt 1
	// attempt 2
	// failed: true
}

// The delays are 5, 10 and 10 ms. A real service would choose minutes or hours.
func ExampleBackoff() {
	send := call.Define("send@1", func(ctx context.Context, _ string) (string, error) {
		if call.Attempt(ctx) < 4 {
			return "", errors.New("the mail server is down")
		}
		return fmt.Sprint("sent in attempt ", call.Attempt(ctx)), nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(send)})
	defer stop()
	ctx := context.Background()

	job, err := send.Submit(ctx, n, "ada@example.com", call.Tries(10), call.Backoff(5*time.Millisecond, 10*time.Millisecond))
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: sent in attempt 4 <nil>
}

func ExamplePriority() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	urgent, err := square.Submit(ctx, n, 9, call.Priority(10)) // ahead of all waiting jobs with the default, 0
	exitOnError(err)
	fmt.Println(urgent.Wait(ctx))
	// Output: 81 <nil>
}

// Two calls with one key are one job, which has the first call's item.
func ExampleKey() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	first, err := square.Submit(ctx, n, 3, call.Key("order-17"))
	exitOnError(err)
	second, err := square.Submit(ctx, n, 4, call.Key("order-17"))
	exitOnError(err)

	fmt.Println(first.ID == second.ID)
	fmt.Println(second.Wait(ctx))
	// Output:
	// true
	// 9 <nil>
}

func ExampleAfter() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	_, err := square.Submit(ctx, n, 3, call.After(24*time.Hour))
	exitOnError(err)
	for info, err := range square.List(ctx, n) {
		exitOnError(err)
		fmt.Println(info.State, "after", info.Attempts, "attempts")
	}
	// Output: open after 0 attempts
}

func ExampleTimeout() {
	hang := call.Define("hang@1", func(ctx context.Context, _ int) (int, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(hang)})
	defer stop()
	ctx := context.Background()

	_, err := hang.Map(ctx, n, []int{1}, call.Timeout(10*time.Millisecond), call.Tries(1))
	fmt.Println("failed:", err != nil)
	// Output: failed: true
}

// A named resource limits the concurrent calls of a function on each node, however many slots the node has.
func ExampleRequire() {
	var connections atomic.Int32
	export := call.Define("export@1", func(context.Context, string) (withinLimit bool, _ error) {
		open := connections.Add(1)
		defer connections.Add(-1)
		time.Sleep(5 * time.Millisecond) // the query
		return open <= 2, nil
	})
	cfg := lite.Config{Funcs: call.Funcs(export), Slots: 8}
	cfg.Resources = []protocol.Amount{{Name: "database", N: 2}}
	n, stop := exampleNode(cfg)
	defer stop()
	ctx := context.Background()

	tables := []string{"users", "orders", "invoices", "refunds"}
	connection := protocol.Require{Resources: []protocol.Amount{{Name: "database", N: 1}}}
	job, err := export.SubmitAll(ctx, n, tables, call.Require(connection))
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: [true true true true] <nil>
}

func ExamplePartial() {
	parse := call.Define("parse@1", func(_ context.Context, text string) (int, error) {
		number, err := strconv.Atoi(text)
		return number, call.Permanent(err)
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(parse)})
	defer stop()
	ctx := context.Background()

	values, err := parse.Map(ctx, n, []string{"1", "two", "3"}, call.Partial())
	fmt.Println(values)
	if failed, ok := errors.AsType[call.Errors](err); ok {
		fmt.Println("item", failed[0].Index, "failed")
	}
	// Output:
	// [1 0 3]
	// item 1 failed
}
