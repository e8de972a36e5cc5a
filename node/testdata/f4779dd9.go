// This program makes the durable calls of f4779dd9.sh, which builds it against that release. It runs the node in the
// directory "desk".
//
// Without an argument, it prints the IDs of its calls as a JSON object. With the argument "crash", it makes one call
// that crashes the process.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"strings"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

type order struct {
	Item  string
	Count int
}

var (
	repeat = call.Define("repeat@1", func(_ context.Context, o order) (string, error) {
		if o.Count < 0 {
			return "", errors.New("the count is negative")
		}
		return strings.Repeat(o.Item, o.Count), nil
	})
	fetch = call.Define("fetch@1", func(ctx context.Context, ref call.Ref[string]) (string, error) {
		return ref.Get(ctx)
	})
	fragile = call.Define("fragile@1", func(ctx context.Context, _ string) (string, error) {
		go panic("a bug in the function")
		<-ctx.Done()
		return "", ctx.Err()
	})
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cfg := node.Config{Dir: "desk", Name: "desk", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, Slots: 2}

	if len(os.Args) > 1 && os.Args[1] == "crash" {
		cfg.Funcs = call.Funcs(fragile) // so that the other calls keep waiting
		n := must(node.Start(ctx, cfg))
		check(n.Pause(ctx, 0)) // until the call is on the disk
		job := must(fragile.Submit(ctx, n, "glass"))
		check(n.Resume(ctx))
		must(job.Wait(ctx))
		return
	}

	cfg.Funcs = call.Funcs(repeat, fetch)
	n := must(node.Start(ctx, cfg))
	ids := map[string]string{}
	makeEndedCalls(ctx, n, ids)
	check(n.Pause(ctx, 0))
	makeOpenCalls(ctx, n, ids)
	check(n.Close())
	check(json.NewEncoder(os.Stdout).Encode(ids))
}

func makeEndedCalls(ctx context.Context, n *node.Node, ids map[string]string) {
	ended := must(repeat.Submit(ctx, n, order{"ended ", 2}, call.Key("ended")))
	must(ended.Wait(ctx))
	ids["ended"] = ended.ID

	failed := must(repeat.Submit(ctx, n, order{"failed ", -1}, call.Tries(2)))
	if _, err := failed.Wait(ctx); !errors.Is(err, node.ErrJobFailed) {
		log.Fatalf("the failing call returned %v", err)
	}
	ids["failed"] = failed.ID
}

// makeOpenCalls needs a paused node.
func makeOpenCalls(ctx context.Context, n *node.Node, ids map[string]string) {
	ids["waiting"] = must(repeat.Submit(ctx, n, order{"waiting ", 2})).ID
	ids["delayed"] = must(repeat.Submit(ctx, n, order{"delayed ", 2}, call.After(time.Hour))).ID
	ids["keyed"] = must(repeat.Submit(ctx, n, order{"keyed ", 2}, call.Key("keyed"))).ID
	ids["large"] = must(repeat.Submit(ctx, n, order{strings.Repeat("large ", 4000), 1})).ID // too large for a manifest
	ids["shared"] = must(fetch.Submit(ctx, n, must(call.Put(ctx, n, "a shared value")))).ID

	canceled := must(repeat.Submit(ctx, n, order{"retried ", 2}, call.Key("retried")))
	check(canceled.Cancel(ctx))
	if _, err := canceled.Wait(ctx); !errors.Is(err, call.ErrCanceled) {
		log.Fatalf("the canceled call returned %v", err)
	}
	ids["canceled"] = canceled.ID
	ids["retried"] = must(canceled.Retry(ctx)).ID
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
