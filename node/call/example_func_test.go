package call_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

func ExampleDefine() {
	type Order struct{ Price, Count int }
	total := call.Define("total@1", func(_ context.Context, o Order) (int, error) {
		return o.Price * o.Count, nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(total)})
	defer stop()
	ctx := context.Background()

	fmt.Println(total.Map(ctx, n, []Order{{Price: 7, Count: 6}}))
	// Output: [42] <nil>
}

// During a deploy, a node lists both versions of a function, so that the calls of the old one still run.
func ExampleFuncs() {
	v1 := call.Define("greet@1", func(_ context.Context, name string) (string, error) { return "Hi, " + name, nil })
	v2 := call.Define("greet@2", func(_ context.Context, name string) (string, error) { return "Hello, " + name, nil })

	cfg := lite.Config{Funcs: call.Funcs(v1, v2)}
	fmt.Println(slices.Sorted(maps.Keys(cfg.Funcs)))
	// Output: [greet@1 greet@2]
}

func ExampleFunc_Name() {
	shout := call.Define("shout@1", func(_ context.Context, s string) (string, error) { return strings.ToUpper(s), nil })
	fmt.Println(shout.Name())
	// Output: shout@1
}

func ExampleFunc_Map() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	fmt.Println(square.Map(ctx, n, []int{1, 2, 3}))
	// Output: [1 4 9] <nil>
}

func ExampleFunc_Submit() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	job, err := square.Submit(ctx, n, 7) // the call is now on disk
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: 49 <nil>
}

// An item that fails does not stop the others.
func ExampleFunc_SubmitAll() {
	parse := call.Define("parse@1", func(_ context.Context, text string) (int, error) {
		number, err := strconv.Atoi(text)
		return number, call.Permanent(err)
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(parse)})
	defer stop()
	ctx := context.Background()

	job, err := parse.SubmitAll(ctx, n, []string{"1", "two", "3"})
	exitOnError(err)
	values, err := job.Wait(ctx)
	fmt.Println(values)
	if failed, ok := errors.AsType[call.Errors](err); ok {
		fmt.Println("item", failed[0].Index, "failed:", failed[0].Text)
	}
	// Output:
	// [1 0 3]
	// item 1 failed: strconv.Atoi: parsing "two": invalid syntax
}

func ExampleFunc_Job() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	job, err := square.Submit(ctx, n, 5)
	exitOnError(err)
	id := job.ID // store it, or send it to a client

	fmt.Println(square.Job(n, id).Wait(ctx)) // on any node, after any restart
	// Output: 25 <nil>
}

func ExampleFunc_JobAll() {
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(square)})
	defer stop()
	ctx := context.Background()

	job, err := square.SubmitAll(ctx, n, []int{1, 2, 3})
	exitOnError(err)
	id := job.ID // store it, or send it to a client

	fmt.Println(square.JobAll(n, id).Wait(ctx)) // on any node, after any restart
	// Output: [1 4 9] <nil>
}

func ExampleFunc_List() {
	send := call.Define("send@1", func(_ context.Context, address string) (bool, error) {
		if !strings.Contains(address, "@") {
			return false, call.Permanent(errors.New("the address has no domain"))
		}
		return true, nil
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(send)})
	defer stop()
	ctx := context.Background()

	for _, address := range []string{"ada@example.com", "bob"} {
		job, err := send.Submit(ctx, n, address)
		exitOnError(err)
		_, _ = job.Wait(ctx) // the list has the error
	}

	for info, err := range send.List(ctx, n, call.Failed) {
		exitOnError(err)
		fmt.Printf("%s: %s after attempt %d: %s\n", info.Item, info.State, info.Attempts, info.Error)
	}
	// Output: bob: failed after attempt 1: the address has no domain
}
