// Command logreg fits a logistic regression by gradient descent, as one job. In each round the
// gradients of all tasks are merged in a tree.
//
//	go run ./examples/logreg [-mesh | -join TOKEN] [FILE]
//
// Each line of the file is a sample: its class, 0 or 1, and its features, separated by commas.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"iter"
	"log"
	"math"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/examples/nodes"
	ds "github.com/meshnode/meshnode/node/dataset"
)

// Args are the arguments of the pipeline.
type Args struct {
	Samples string // a file of lines "CLASS,X,Y,..."
	Width   int    // number of features
	Rounds  int
	Rate    float64
	Split   int64 // input bytes per task; 0 means the default
}

type sample struct {
	Class float64
	X     []float64 // the features, preceded by a 1 for the intercept
}

// step is the sum of the gradients of N samples.
type step struct {
	Gradient []float64
	N        int64
}

var logReg = ds.Define("logreg", func(f *ds.Flow, a Args) ds.Set[[]float64] {
	samples := ds.Cache(ds.TryMap(ds.Text(f, a.Samples, ds.Split(a.Split)), parse, ds.Named("parse")), ds.Named("samples"))
	weights := ds.Only(ds.Of(f, [][]float64{make([]float64, a.Width+1)}))
	for range a.Rounds {
		sum := ds.ReduceSet(ds.PartitionsWith(samples, weights, descend, ds.Named("gradients")), add, ds.Named("sum"))
		weights = ds.Only(ds.MapWith(sum, weights, func(s step, w []float64) []float64 { return s.from(w, a.Rate) }, ds.Named("weights")))
	}
	return weights.Set()
})

func parse(line string) (sample, error) {
	fields := strings.Split(line, ",")
	s := sample{X: make([]float64, len(fields))}
	var err error
	if s.Class, err = strconv.ParseFloat(fields[0], 64); err != nil {
		return s, err
	}
	s.X[0] = 1
	for i, text := range fields[1:] {
		if s.X[i+1], err = strconv.ParseFloat(text, 64); err != nil {
			return s, err
		}
	}
	return s, nil
}

// descend emits the gradient of a partition's samples.
func descend(_ int, samples iter.Seq[sample], weights []float64, emit func(step)) error {
	s := step{Gradient: make([]float64, len(weights))}
	for one := range samples {
		residual := probability(one.X, weights) - one.Class
		for i, x := range one.X {
			s.Gradient[i] += float64(residual * x) // the conversion prevents FMA, so all machines round alike
		}
		s.N++
	}
	emit(s)
	return nil
}

// probability returns the predicted probability of class 1.
func probability(x, weights []float64) float64 {
	sum := 0.0
	for i, w := range weights {
		sum += float64(w * x[i])
	}
	return 1 / (1 + math.Exp(-sum))
}

func add(a, b step) step {
	for i, g := range b.Gradient {
		a.Gradient[i] += g
	}
	a.N += b.N
	return a
}

// from returns the weights after one step from w. It does not modify w, which is shared.
func (s step) from(w []float64, rate float64) []float64 {
	out := make([]float64, len(w))
	for i := range w {
		out[i] = w[i] - float64(rate*s.Gradient[i])/float64(s.N)
	}
	return out
}

func main() {
	ds.Init()
	where := nodes.Flags()
	rounds := flag.Int("rounds", 20, "number of iterations")
	flag.Parse()
	path := cmp.Or(flag.Arg(0), "examples/logreg/samples.csv")
	err := where.Run(context.Background(), func(mesh *ds.Mesh) error {
		result, err := logReg.RunOn(context.Background(), mesh, Args{Samples: path, Width: 2, Rounds: *rounds, Rate: 0.5})
		if err != nil {
			return err
		}
		weights, err := result.Only(context.Background())
		fmt.Printf("%.4f\n", weights)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
