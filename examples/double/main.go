// Command double is the README's Go program: a node that makes one durable call.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

var double = call.Define("double@1", func(_ context.Context, x int) (int, error) { return 2 * x, nil })

func main() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{
		Dir:    "state",
		Join:   os.Getenv("TOKEN"),               // if empty, creates a mesh
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, // omit on several machines
		Funcs:  call.Funcs(double),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()
	job, err := double.Submit(ctx, n, 21)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(job.Wait(ctx)) // 42 <nil>
}
