//go:build e2e

package testnet_test

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestRemoveDirectoryDuringWrites removes a directory while other nodes write files into it. Each write
// must fail or be removed with the directory, so that no orphan remains.
func TestRemoveDirectoryDuringWrites(t *testing.T) {
	t.Parallel()
	for seed := range uint64(repetitions(20)) {
		simulate(t, testnet.Config{Nodes: 4, Seed: seed, Link: testnet.Link{Latency: 2 * time.Millisecond}}, func(t *testing.T, net *testnet.Net) {
			ctx := t.Context()
			if err := net.Node(0).Tree().Mkdir(ctx, "/p/q", 0o755, true); err != nil {
				t.Fatal(err)
			}
			done := make(chan int)
			for writer := 1; writer < 4; writer++ {
				go func() {
					refused := 0
					for i := range 30 {
						info := node.FileInfo{Path: fmt.Sprintf("/p/q/%d.%d", writer, i)}
						switch _, err := net.Node(writer).Tree().Write(ctx, info, strings.NewReader("x")); {
						case errors.Is(err, fs.ErrNotExist):
							refused++
						case err != nil:
							t.Errorf("%s: %v", info.Path, err)
						}
					}
					done <- refused
				}()
			}
			time.Sleep(300 * time.Millisecond)
			if err := net.Node(0).Tree().Remove(ctx, "/p", true); err != nil {
				t.Error(err)
			}
			refused := 0
			for range 3 {
				refused += <-done
			}
			if refused == 0 || refused == 3*30 {
				t.Errorf("%d of %d writes failed, so the removal did not overlap with them", refused, 3*30)
			}
			for writer := 1; writer < 4; writer++ {
				for i := range 30 {
					path := fmt.Sprintf("/p/q/%d.%d", writer, i)
					if _, err := net.Node(0).Tree().Stat(ctx, path); !errors.Is(err, fs.ErrNotExist) {
						t.Errorf("%s is an orphan: %v", path, err)
					}
				}
			}
		})
	}
}
