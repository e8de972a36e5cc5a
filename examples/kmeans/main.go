// Command kmeans clusters points with Lloyd's algorithm, as one job.
//
//	go run ./examples/kmeans [-mesh | -join TOKEN] [-k 3] [FILE]
//
// Each line of the file is a point, written as comma-separated numbers.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"

	"github.com/meshnode/meshnode/examples/kmeans/cluster"
	"github.com/meshnode/meshnode/examples/nodes"
	ds "github.com/meshnode/meshnode/node/dataset"
)

func main() {
	ds.Init()
	where := nodes.Flags()
	k := flag.Int("k", 3, "number of clusters")
	rounds := flag.Int("rounds", 10, "number of iterations")
	flag.Parse()
	path := cmp.Or(flag.Arg(0), "examples/kmeans/points.csv")
	err := where.Run(context.Background(), func(mesh *ds.Mesh) error {
		result, err := cluster.Centres.RunOn(context.Background(), mesh, cluster.Args{Points: path, K: *k, Rounds: *rounds})
		if err != nil {
			return err
		}
		centers, err := result.Only(context.Background())
		for _, c := range centers {
			fmt.Printf("%.4f\n", c)
		}
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
