//go:build e2e

package main

import (
	"context"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/dataset"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/testnet"
)

// This file compiles the Go snippets of the manual and the reference. TestDocsCompile in
// internal/testkit/rules checks that the pages match it.

var wordCount = dataset.Define("wordcount", func(f *dataset.Flow, path string) dataset.Set[dataset.Pair[string, int]] {
	words := dataset.FlatMap(dataset.Text(f, path), strings.Fields)
	ones := dataset.Map(words, func(w string) dataset.Pair[string, int] { return dataset.PairOf(w, 1) })
	return dataset.ReduceByKey(ones, func(a, b int) int { return a + b }, dataset.Partitions(4))
})

func inTests(t *testing.T, funcs map[string]node.Func, words []string) {
	testnet.Simulate(t, testnet.Config{Nodes: 5, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		net.Kill(3)
		ctx := t.Context() // use the inner t, not the outer one
		results, err := node.Map[string, string](ctx, net.Node(0), "shout", words)
		if err != nil || results[0] != "MANY!" {
			t.Fatal(results, err)
		}
	})
}

func withPool(ctx context.Context, n *node.Node) ([]int, error) {
	squares, err := pool.New[int, int](n, "square", pool.Options{})
	if err != nil {
		return nil, err
	}
	defer squares.Close()
	return squares.Map(ctx, []int{1, 2, 3})
}

func withTree(ctx context.Context, n *node.Node) ([]string, io.WriteCloser, error) {
	logs, err := fs.Glob(n.Tree().FS(ctx), "data/logs/*.log") // open files can Seek and ReadAt
	if err != nil {
		return nil, nil, err
	}
	w, err := n.Tree().Create(ctx, "/data/report") // in the tree once w.Close returns nil
	return logs, w, err
}

var _, _, _, _ = wordCount, inTests, withPool, withTree
