package call_test

import (
	"context"
	"log"
	"os"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
)

// square is the function of the examples that need none of their own.
var square = call.Define("square@1", func(_ context.Context, x int) (int, error) { return x * x, nil })

// exampleNode starts a mesh of one node on the loopback interface, in a temporary directory that stop removes.
func exampleNode(cfg lite.Config) (n *lite.Node, stop func()) {
	dir, err := os.MkdirTemp("", "call-example")
	exitOnError(err)

	cfg.Dir = dir
	cfg.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
	cfg.NoNAT = true
	cfg.NoCrashOutput = true
	n, err = lite.Start(context.Background(), cfg)
	exitOnError(err)

	return n, func() {
		exitOnError(n.Close())
		exitOnError(os.RemoveAll(dir))
	}
}

func exitOnError(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
