package main

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
)

// sequential computes the same result as the pipeline in one goroutine.
func sequential(in io.Reader, a Args) ([]float64, error) {
	var samples []sample
	for lines := bufio.NewScanner(in); lines.Scan(); {
		s, err := parse(lines.Text())
		if err != nil {
			return nil, err
		}
		samples = append(samples, s)
	}
	weights := make([]float64, a.Width+1)
	for range a.Rounds {
		err := descend(0, slices.Values(samples), weights, func(s step) { weights = s.from(weights, a.Rate) })
		if err != nil {
			return nil, err
		}
	}
	return weights, nil
}

// writeSamples writes n pseudorandom samples of two classes that a plane separates, with some
// noise.
func writeSamples(w io.Writer, n, width int, seed uint64) error {
	rng := rand.New(rand.NewPCG(seed, 3))
	out := bufio.NewWriter(w)
	for range n {
		sum, line := 0.5+rng.NormFloat64()/2, ""
		for i := range width {
			x := rng.NormFloat64()
			sum += x * float64(i+1)
			line += fmt.Sprintf(",%.4f", x)
		}
		class := 0
		if sum > 0 {
			class = 1
		}
		fmt.Fprintf(out, "%d%s\n", class, line)
	}
	return out.Flush()
}
