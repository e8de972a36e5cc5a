package call_test

import (
	"context"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

// Many items share one value, which travels to each node once.
func ExamplePut() {
	type Query struct {
		Prices  call.Ref[map[string]int]
		Product string
	}
	price := call.Define("price@1", func(ctx context.Context, q Query) (int, error) {
		prices, err := q.Prices.Get(ctx)
		return prices[q.Product], err
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(price)})
	defer stop()
	ctx := context.Background()

	prices, err := call.Put(ctx, n, map[string]int{"tea": 3, "cake": 5})
	exitOnError(err)
	fmt.Println(price.Map(ctx, n, []Query{{prices, "tea"}, {prices, "cake"}}))
	// Output: [3 5] <nil>
}

func ExampleRef_Get() {
	size := call.Define("size@1", func(ctx context.Context, file call.Ref[[]byte]) (int, error) {
		data, err := file.Get(ctx)
		return len(data), err
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(size)})
	defer stop()
	ctx := context.Background()

	file, err := call.Put(ctx, n, make([]byte, 4096))
	exitOnError(err)
	job, err := size.Submit(ctx, n, file)
	exitOnError(err)
	fmt.Println(job.Wait(ctx))
	// Output: 4096 <nil>
}

// A function returns a reference in place of a large value, and the caller reads it.
func ExampleRef_GetFrom() {
	render := call.Define("render@1", func(ctx context.Context, title string) (call.Ref[string], error) {
		return call.Put(ctx, call.Node(ctx), "<h1>"+title+"</h1>")
	})
	n, stop := exampleNode(lite.Config{Funcs: call.Funcs(render)})
	defer stop()
	ctx := context.Background()

	job, err := render.Submit(ctx, n, "Sales")
	exitOnError(err)
	page, err := job.Wait(ctx)
	exitOnError(err)
	fmt.Println(page.GetFrom(ctx, n))
	// Output: <h1>Sales</h1> <nil>
}

func ExampleKeep() {
	n, stop := exampleNode(lite.Config{})
	defer stop()
	ctx := context.Background()

	weights, err := call.Put(ctx, n, []float64{0.25, 0.75}, call.Keep(90*24*time.Hour))
	exitOnError(err)
	fmt.Println(weights.GetFrom(ctx, n))
	// Output: [0.25 0.75] <nil>
}
