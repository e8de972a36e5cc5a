//go:build e2e

package testnet_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

func TestTasksGoToTheirData(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files, copies int
		reduce        bool // which lets a split gather distant parts
	}{
		"a spread file":                   {1, 1, false},
		"a spread file with three copies": {1, 3, false},
		"a folder":                        {48, 1, false},
		"a gathered file":                 {1, 1, true},
		"a gathered folder":               {48, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			const size = 48 * mib
			cfg := withQuotas(8, 40*mib)
			cfg.Funcs = map[string]node.Func{"words": countWords, "cat": copyLines}
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				ctx, dir, want := t.Context(), t.TempDir(), 0
				for i := range c.files {
					content := uniqueLines(i, size/c.files)
					noError(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), content, 0o600))
					want += 3 * bytes.Count(content, []byte("\n"))
				}
				_, err := net.Node(0).Tree().Put(ctx, dir, "/in", node.PutOptions{Copies: c.copies}, nil)
				noError(t, err)
				collectAll(t, ctx, net)
				stored, sent := storedBytes(net), sentBytes(net)
				if stored > int64(c.copies)*size+2*mib {
					t.Errorf("%d bytes are stored for %d copies of %d", stored, c.copies, size)
				}

				spec := node.JobSpec{Map: function("words"), Inputs: []string{"mesh:/in"}}
				if reduce := function("cat"); c.reduce {
					spec.Reduce = &reduce
				}
				counts := outputOf(t, ctx, net.Node(1), mustSubmit(t, ctx, net.Node(1), spec))
				if got := sumOf(counts); got != want {
					t.Errorf("counted %d words, want %d", got, want)
				}
				if tasks := len(strings.Fields(counts)); c.reduce && tasks > 16 {
					t.Errorf("%d map tasks, want at most two for each node", tasks)
				}
				time.Sleep(20 * time.Second) // for the commit and any repair
				stored, sent = storedBytes(net)-stored, sentBytes(net)-sent
				if t.Logf("the job sent %d bytes and stored %d", sent, stored); sent > size/10 || stored > 2*mib {
					t.Errorf("too much of the %d bytes of input moved", size)
				}
			})
		})
	}
}

// TestSpreadFileInALargeMesh has enough nodes for readers to use the DHT. Lost copies are replaced.
func TestSpreadFileInALargeMesh(t *testing.T) {
	t.Parallel()
	simulate(t, withQuotas(22, 64*mib), func(t *testing.T, net *testnet.Net) {
		ctx, content := t.Context(), uniqueLines(6, 8*mib)
		_, err := net.Node(1).Tree().Put(ctx, tempFile(t, content), "/big", node.PutOptions{Copies: 2, Spread: true}, nil)
		noError(t, err)
		collectAll(t, ctx, net)
		for id := range segmentsOf(t, ctx, net.Node(0), "/big").Holders {
			if i := net.Index(id); i != 0 {
				net.Kill(i)
				break
			}
		}
		time.Sleep(time.Minute)
		if s := segmentsOf(t, ctx, net.Node(0), "/big"); s.Copies != 2 {
			t.Errorf("a minute after a failure, the segments are %+v", s)
		}
		wantFile(t, ctx, net.Node(0), "/big", content)
	})
}
