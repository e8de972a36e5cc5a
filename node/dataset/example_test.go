package dataset_test

import (
	"context"
	"log"
	"strings"

	"github.com/meshnode/meshnode/node/dataset"
)

var wordCount = dataset.Define("wordcount", func(f *dataset.Flow, path string) dataset.Set[dataset.Pair[string, int]] {
	words := dataset.FlatMap(dataset.Text(f, path), strings.Fields)
	ones := dataset.Map(words, func(w string) dataset.Pair[string, int] { return dataset.PairOf(w, 1) })
	return dataset.ReduceByKey(ones, func(a, b int) int { return a + b }, dataset.Partitions(4))
})

func main() {
	dataset.Init()                   // on a worker, this runs tasks and never returns
	mesh, err := dataset.Connect("") // this machine's node
	if err != nil {
		log.Fatal(err)
	}
	defer mesh.Close()
	ctx := context.Background()
	result, err := wordCount.RunOn(ctx, mesh, "docs")
	if err == nil {
		err = result.SaveText(ctx, "counts")
	}
	if err != nil {
		log.Fatal(err)
	}
}

// This program counts words on the mesh of the machine's node.
func Example() { main() }
