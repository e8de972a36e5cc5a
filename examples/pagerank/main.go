// Command pagerank computes PageRank as one job of about forty stages. The job survives the failure
// of any node.
//
//	go run ./examples/pagerank [-mesh | -join TOKEN] [FILE]
//
// Each line of the file is a link: the numbers of its source and its target page.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"

	"github.com/meshnode/meshnode/examples/nodes"
	"github.com/meshnode/meshnode/examples/pagerank/rank"
	ds "github.com/meshnode/meshnode/node/dataset"
)

func main() {
	ds.Init()
	where := nodes.Flags()
	rounds := flag.Int("rounds", 10, "number of iterations")
	flag.Parse()
	path := cmp.Or(flag.Arg(0), "examples/pagerank/links.txt")
	if err := run(context.Background(), where, rank.Args{Links: path, Rounds: *rounds, Partitions: 4}); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, where *nodes.Choice, a rank.Args) error {
	return where.Run(ctx, func(mesh *ds.Mesh) error {
		result, err := rank.Best.RunOn(ctx, mesh, a)
		if err != nil {
			return err
		}
		for p, err := range result.All(ctx) {
			if err != nil {
				return err
			}
			fmt.Printf("%8d %.6f\n", p.Key, p.Value)
		}
		return nil
	})
}
