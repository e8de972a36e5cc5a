package call_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

func Example() {
	ctx, dir, token := context.Background(), "node-directory", os.Getenv("TOKEN")

	double := call.Define("double@1", func(_ context.Context, x int) (int, error) { return 2 * x, nil })
	n, err := node.Start(ctx, node.Config{Dir: dir, Join: token, Funcs: call.Funcs(double)})
	if err != nil {
		log.Fatal(err)
	}
	job, err := double.Submit(ctx, n, 21)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(job.Wait(ctx))

	if err := n.Close(); err != nil {
		log.Fatal(err)
	}
}
