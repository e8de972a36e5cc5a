// Command script starts a node, runs an array of shell commands on it, and fetches their files.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/script"
)

func main() {
	node.ServeChild() // a node starts its commands through this program
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "script-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	n, err := node.Start(ctx, node.Config{Dir: filepath.Join(dir, "node"), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, AllowExec: true})
	if err != nil {
		return err
	}
	defer n.Close()

	if err := squares(ctx, n, dir); err != nil {
		return err
	}
	square, err := os.ReadFile(filepath.Join(dir, "square-3.txt"))
	if err != nil {
		return err
	}
	fmt.Printf("square-3.txt holds %s", square)
	return nil
}

func squares(ctx context.Context, n *node.Node, dir string) error {
	job, err := script.Submit(ctx, n, script.Spec{
		Command: `i=$MESHNODE_ARRAY_INDEX; echo "squaring $i"; echo $((i * i)) > square-$i.txt`,
		Array:   "1-3",
		Returns: []string{"square-{}.txt"},
	})
	if err != nil {
		return err
	}
	if err := job.Log(ctx, os.Stdout); err != nil { // until the job ends
		return err
	}
	return job.Fetch(ctx, dir) // fails if a task has failed
}
