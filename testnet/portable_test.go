package testnet_test

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// labConfig returns a mesh whose first nodes are stationary, and whose others are portable.
func labConfig(servers, laptops int) (cfg testnet.Config, portable []int) {
	cfg = testnet.Config{Nodes: servers + laptops, Portable: map[int]bool{}, Funcs: map[string]node.Func{"copy": copyFunc}}
	for i := servers; i < cfg.Nodes; i++ {
		cfg.Portable[i] = true
		portable = append(portable, i)
	}
	return cfg, portable
}

// labData is what a node has written: a file, a pin with a single copy and a job's result, all with one text.
type labData struct {
	name, text string
	pinned     protocol.CID
	job        protocol.CID
}

func writeLabData(t *testing.T, n *node.Node, name string) labData {
	t.Helper()
	ctx := t.Context()
	d := labData{name: name, text: strings.Repeat(name+"\n", 3000)}
	file := func(prefix string) string { return write(t, filepath.Join(t.TempDir(), "file"), []byte(prefix+d.text)) }
	if _, err := n.Tree().Put(ctx, file("file "), "/"+name, node.PutOptions{}, nil); err != nil {
		t.Fatal(err)
	}
	added, err := n.AddWith(ctx, file("pin "), node.PinOptions{Copies: 1}, nil)
	if err != nil {
		t.Fatal(err)
	}
	d.pinned = added.CID
	if d.job, err = n.Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{file("job ")}}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Wait(ctx, d.job, nil); err != nil {
		t.Fatal(err)
	}
	return d
}

// check fails the test unless a node can read all of it.
func (d labData) check(t *testing.T, n *node.Node) {
	t.Helper()
	ctx := t.Context()
	for prefix, read := range map[string]func(io.Writer) error{
		"file ": func(w io.Writer) error {
			f, _, err := n.Tree().Open(ctx, "/"+d.name)
			if err == nil {
				_, err = io.Copy(w, f)
			}
			return err
		},
		"pin ": func(w io.Writer) error { return n.Cat(ctx, d.pinned, w) },
		"job ": func(w io.Writer) error {
			if _, err := n.Wait(ctx, d.job, nil); err != nil {
				return err
			}
			_, err := n.Result(ctx, d.job, w)
			return err
		},
	} {
		var got bytes.Buffer
		if err := read(&got); err != nil || got.String() != prefix+d.text {
			t.Errorf("%s%s: read %d bytes, %v", prefix, d.name, got.Len(), err)
		}
	}
	if pins, err := n.Pins(ctx, d.pinned); err != nil || len(pins) != 1 {
		t.Errorf("the pins of %s: %v, %v", d.name, pins, err)
	}
}

// closeLids powers off the laptops at once, and waits until the other nodes have noticed.
func closeLids(t *testing.T, net *testnet.Net, laptops []int) {
	t.Helper()
	for _, i := range laptops {
		net.PowerOff(i)
	}
	if err := net.Converge(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestAllLaptopsLeaveAtOnce stops the laptops the moment that their last write is acknowledged.
func TestAllLaptopsLeaveAtOnce(t *testing.T) {
	t.Parallel()
	cfg, laptops := labConfig(1, 4)
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(time.Second)
		var all []labData
		for _, i := range laptops {
			all = append(all, writeLabData(t, net.Node(i), fmt.Sprint("note", i)))
			if _, err := net.Node(i).KV().Put(t.Context(), fmt.Sprint("note", i), nil); err != nil {
				t.Fatal(err)
			}
		}
		closeLids(t, net, laptops)
		for _, d := range all {
			d.check(t, net.Node(0))
		}
		if keys, err := net.Node(0).KV().List(t.Context(), "note"); err != nil || len(keys) != len(laptops) {
			t.Errorf("the server has %d keys, %v", len(keys), err)
		}
		for _, p := range net.Node(0).Peers() {
			if p.Portable == p.Self {
				t.Errorf("%s is portable: %v", p.Name, p.Portable)
			}
		}
	})
}
