// Command caller is a node that makes and runs durable calls, for TestMeshIsUpdated. The test also builds it against
// the latest release, so it uses only what that release documents.
//
//	caller DIR TOKEN COUNT
//
// It answers each line of its input with a line of JSON, and exits when the input ends:
//
//	submit   submits COUNT calls with keys, which all wait, and prints their IDs
//	finish   lets those calls run, and prints the value of each and how often the function has returned it
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"os"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/socket"
)

// submitters is how many calls are submitted at once.
const submitters = 16

type outcome struct{ Value, Runs int }

func main() {
	count, err := strconv.Atoi(os.Args[3])
	if err == nil {
		err = serve(context.Background(), os.Args[1], os.Args[2], count)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, dir, token string, count int) error {
	gate := make(chan struct{})
	runs := make([]atomic.Int32, count)
	square := call.Define("square@1", func(ctx context.Context, i int) (int, error) {
		select {
		case <-gate:
			runs[i].Add(1)
			return i * i, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	})
	n, err := node.Start(ctx, node.Config{
		Dir: dir, Name: "caller", Join: token, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: call.Funcs(square),
	})
	if err != nil {
		return err
	}
	defer n.Close()
	go func() { log.Print("the socket has closed: ", socket.Serve(ctx, n)) }()

	in := bufio.NewScanner(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	var ids []string
	for in.Scan() {
		var answer any
		switch in.Text() {
		case "submit":
			ids, err = submit(ctx, n, square, count)
			answer = ids
		case "finish":
			close(gate)
			answer, err = finish(ctx, n, square, ids, runs)
		}
		if err != nil {
			return err
		}
		if err := out.Encode(answer); err != nil {
			return err
		}
	}
	return in.Err()
}

func submit(ctx context.Context, n *node.Node, square *call.Func[int, int], count int) ([]string, error) {
	ids := make([]string, count)
	var group errgroup.Group
	group.SetLimit(submitters)
	for i := range ids {
		group.Go(func() error {
			job, err := square.Submit(ctx, n, i, call.Key(strconv.Itoa(i)))
			if err == nil {
				ids[i] = job.ID
			}
			return err
		})
	}
	return ids, group.Wait()
}

func finish(ctx context.Context, n *node.Node, square *call.Func[int, int], ids []string, runs []atomic.Int32) ([]outcome, error) {
	outcomes := make([]outcome, len(ids))
	for i, id := range ids {
		value, err := square.Job(n, id).Wait(ctx)
		if err != nil {
			return nil, err
		}
		outcomes[i].Value = value
	}
	for i := range outcomes {
		outcomes[i].Runs = int(runs[i].Load())
	}
	return outcomes, nil
}
