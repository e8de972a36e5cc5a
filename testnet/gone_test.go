package testnet_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// stored is what somebody has left in a mesh: a file, and a job that has ended.
type stored struct {
	file, job     protocol.CID
	content, want string
}

func store(t *testing.T, net *testnet.Net) stored {
	t.Helper()
	path, content := large(t, 1)
	added, err := net.Node(0).Add(t.Context(), path, nil)
	if err != nil || added.Copies != 3 {
		t.Fatalf("added %+v, %v", added, err)
	}
	input, want, split := numbers(t, 20)
	job, err := net.Node(1).Submit(t.Context(), node.JobSpec{Map: function("copy"), Inputs: []string{input}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := net.Node(1).Wait(t.Context(), job, nil); err != nil {
		t.Fatal(err)
	}
	return stored{added.CID, job, string(content), want}
}

// isAt holds that a node has both.
func (s stored) isAt(t *testing.T, n *node.Node) {
	t.Helper()
	var file, result bytes.Buffer
	if err := n.Cat(t.Context(), s.file, &file); err != nil || file.String() != s.content {
		t.Errorf("the last node reads %d bytes of the file: %v", file.Len(), err)
	}
	if _, err := n.Result(t.Context(), s.job, &result); err != nil || result.String() != s.want {
		t.Errorf("the last node reads %d bytes of the result: %v", result.Len(), err)
	}
}

// often is how often something is tried: once, unless there is time.
func often(most int) int {
	if os.Getenv(needs.Long) != "" {
		return most
	}
	return 1
}

// TestLastNodeHasAll ends four of five nodes, in any order: by Ctrl-C every 15 s, or without a
// word every 45 s.
func TestLastNodeHasAll(t *testing.T) {
	t.Parallel()
	for seed := range uint64(often(5)) {
		for how, rest := range map[string]time.Duration{"Ctrl-C": 15 * time.Second, "kill -9": 45 * time.Second} {
			simulate(t, testnet.Config{Nodes: 5, Seed: seed, Funcs: map[string]node.Func{"copy": copyFunc}}, func(t *testing.T, net *testnet.Net) {
				s := store(t, net)
				order := rand.New(rand.NewPCG(seed, 0)).Perm(net.Len())
				for _, i := range order[1:] {
					if how == "Ctrl-C" {
						o := node.DrainOptions{Now: true, Force: true, Stay: true, Last: true, Timeout: 8 * time.Second}
						if _, err := net.Node(i).Drain(t.Context(), o, nil); err != nil {
							t.Errorf("node %d hands over: %v", i, err)
						}
						if err := net.Node(i).Close(); err != nil {
							t.Error(err)
						}
					}
					net.Kill(i)
					time.Sleep(rest)
				}
				s.isAt(t, net.Node(order[0]))
				if t.Failed() {
					t.Fatalf("%s in the order %v", how, order[1:])
				}
			})
		}
	}
}

// TestRestartMovesNothing has nodes that hold a file be gone for two minutes. Nobody is asked
// to copy anything then, and no block of the file is sent: only what a job is, of half a KiB,
// to those who become its stewards.
func TestRestartMovesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 5, Funcs: map[string]node.Func{"copy": copyFunc}}, func(t *testing.T, net *testnet.Net) {
		s := store(t, net)
		time.Sleep(time.Minute) // all has settled
		count := func() (asked, bytes int64) {
			for _, i := range net.Alive() {
				st := net.Node(i).Status()
				asked += st.Sent["hold"]
				bytes += st.Traffic[string(protocol.BlockProtocol)].SentBytes
			}
			return asked, bytes
		}
		if asked, bytes := count(); asked == 0 || bytes < int64(len(s.content)) {
			t.Fatalf("when the file was stored, %d copies were asked for, and %d bytes of blocks sent: this counts nothing", asked, bytes)
		}
		most := int64(len(s.content) / 100)
		holders := net.Node(0).Holders(t.Context(), s.file)
		for _, id := range holders[:often(len(holders))] {
			i := net.Index(id)
			net.Kill(i)
			before, had := count()
			time.Sleep(2 * time.Minute)
			if err := net.Restart(t.Context(), i, testnet.KeepDisk); err != nil {
				t.Fatal(err)
			}
			time.Sleep(11 * time.Minute)
			if asked, bytes := count(); asked > before || bytes-had > most {
				t.Errorf("while node %d was gone for two minutes, and after that, %d copies were asked for, and %d bytes of blocks sent", i, asked-before, bytes-had)
			}
		}
	})
}
