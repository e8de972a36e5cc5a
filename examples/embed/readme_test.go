package main

import (
	"context"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// What README.md shows in passing is here to be compiled; internal/testkit/rules compares them.

func ofYourProgram(ctx context.Context, n *node.Node, words []string) ([]string, error) {
	results, err := node.Map[string, string](ctx, n, "shout", words) // a function of your Go program
	return results, err
}

func inTests(t *testing.T, funcs map[string]node.Func, words []string) {
	testnet.Simulate(t, testnet.Config{Nodes: 5, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		net.Kill(3)
		ctx := t.Context() // of this t, not of the outer one
		results, err := node.Map[string, string](ctx, net.Node(0), "shout", words)
		if err != nil || results[0] != "MANY!" {
			t.Fatal(results, err)
		}
	})
}

var _, _ = ofYourProgram, inTests
