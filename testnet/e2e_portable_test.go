//go:build e2e

package testnet_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// blockBytes returns the bytes of blocks that some nodes have sent since they started.
func blockBytes(net *testnet.Net, nodes ...int) (sent int64) {
	for _, i := range nodes {
		sent += net.Node(i).Status().Traffic[protocol.BlockProtocol].SentBytes
	}
	return sent
}

func addSpread(t *testing.T, n *node.Node) (root protocol.CID, content []byte) {
	t.Helper()
	path, content := largeFile(t, 1)
	added, err := n.AddWith(t.Context(), path, node.PinOptions{Spread: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return added.CID, content
}

// TestNightMovesNoData lets the laptops leave and return one by one, slowly enough for every grace period.
func TestNightMovesNoData(t *testing.T) {
	t.Parallel()
	for _, servers := range [][]int{{0}, {0, 1}} {
		cfg, laptops := labConfig(len(servers), 4)
		simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
			time.Sleep(time.Second)
			var all []labData
			for _, i := range laptops {
				all = append(all, writeLabData(t, net.Node(i), fmt.Sprint("note", i)))
			}
			addSpread(t, net.Node(laptops[0]))
			time.Sleep(2 * time.Minute)
			e := net.Node(laptops[0]).Exposure(t.Context())
			if e.AtRisk() || e.Incomplete || !e.Ranked || e.Portable != len(laptops) {
				t.Errorf("in the evening: %+v", e)
			}

			before := blockBytes(net, servers...)
			for _, i := range laptops {
				net.PowerOff(i)
				time.Sleep(6 * time.Minute)
			}
			time.Sleep(20 * time.Minute)
			for _, i := range slices.Backward(laptops) {
				if err := net.Restart(t.Context(), i, testnet.KeepDisk); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Minute)
			}
			// A laptop that becomes a job's coordinator fetches its manifest, which is far smaller than any file.
			if moved := blockBytes(net, net.Alive()...) - before; moved >= int64(len(all[0].text)) {
				t.Errorf("with %d servers, %d bytes have moved", len(servers), moved)
			}

			closeLids(t, net, laptops)
			for _, d := range all {
				d.check(t, net.Node(len(servers)-1))
			}
		})
	}
}

// TestOfflineWritesReachTheServer writes on laptops that reach only each other.
func TestOfflineWritesReachTheServer(t *testing.T) {
	t.Parallel()
	cfg, laptops := labConfig(1, 4)
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(time.Minute)
		net.Partition([]int{0}, laptops[:3], laptops[3:])
		time.Sleep(time.Minute)
		all := []labData{writeLabData(t, net.Node(laptops[0]), "together"), writeLabData(t, net.Node(laptops[3]), "alone")}
		root, content := addSpread(t, net.Node(laptops[1]))
		if e := net.Node(laptops[0]).Exposure(t.Context()); !e.AtRisk() || e.Stationary != 0 {
			t.Errorf("without the server: %+v", e)
		}
		time.Sleep(time.Minute)

		net.Heal()
		if err := net.Converge(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		closeLids(t, net, laptops)
		for _, d := range all {
			d.check(t, net.Node(0))
		}
		var got bytes.Buffer
		if err := net.Node(0).Cat(t.Context(), root, &got); err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Errorf("read %d bytes of the spread file, %v", got.Len(), err)
		}
	})
}

// TestOfflineLaptopKeepsItsCopies collects on laptops that hold files whose pins are on other nodes.
func TestOfflineLaptopKeepsItsCopies(t *testing.T) {
	t.Parallel()
	cfg, laptops := labConfig(1, 4)
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(time.Second)
		// The first two laptops get all copies, and keep them when the others become replicas of the pins.
		closeLids(t, net, laptops[2:])
		var roots []protocol.CID
		for i := range 12 {
			added, err := net.Node(0).Add(t.Context(), write(t, filepath.Join(t.TempDir(), "file"), fmt.Append(nil, i)), nil)
			if err != nil {
				t.Fatal(err)
			}
			roots = append(roots, added.CID)
		}
		for _, i := range laptops[2:] {
			if err := net.Restart(t.Context(), i, testnet.KeepDisk); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)

		closeLids(t, net, []int{0, laptops[1], laptops[2], laptops[3]})
		time.Sleep(61 * time.Minute) // the leases last an hour
		laptop := net.Node(laptops[0])
		if _, err := laptop.Collect(t.Context(), node.CollectOptions{All: true}); err != nil {
			t.Fatal(err)
		}
		for i, root := range roots {
			if len(laptop.Holders(t.Context(), root)) == 0 {
				t.Errorf("the laptop has deleted file %d", i)
			}
		}
	})
}

// warningCounter counts the log lines about full stationary nodes.
type warningCounter struct{ atomic.Int64 }

func (w *warningCounter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("stationary nodes are full")) {
		w.Add(1)
	}
	return len(line), nil
}

func TestFullServerIsSkipped(t *testing.T) {
	t.Parallel()
	cfg, laptops := labConfig(1, 3)
	cfg.Quotas = map[int]int64{0: 1 << 20}
	var warnings warningCounter
	cfg.Logger = func(int) *slog.Logger { return slog.New(slog.NewTextHandler(&warnings, nil)) }
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(time.Second)
		path, _ := largeFile(t, 1)
		added, err := net.Node(laptops[0]).Add(t.Context(), path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if holders := net.Node(0).Holders(t.Context(), added.CID); len(holders) != 3 || warnings.Load() == 0 {
			t.Errorf("the file has %d holders, after %d warnings", len(holders), warnings.Load())
		}
		findings := fmt.Sprint(net.Node(0).Checkup(t.Context()))
		if !strings.Contains(findings, "would be unavailable: 1 file") || !strings.Contains(findings, "free some space on node-00") {
			t.Errorf("the findings are %s", findings)
		}
	})
}
