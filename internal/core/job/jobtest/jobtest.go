// Package jobtest provides storage and signed records for tests of the job services. Its functions
// must be called from the test's goroutine.
package jobtest

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Storage opens a member's store and connects it to the other members. Call it from Setup.
func Storage(t testing.TB, m *clustertest.Member) (*storage.Store, *replica.Service) {
	t.Helper()
	n := replicatest.Open(t, m)
	return n.Store, n.Replicas
}

// Content returns a service that can import inputs, but not pin them.
func Content(m *clustertest.Member, store *storage.Store, replicas *replica.Service) *content.Service {
	return content.New(content.Config{Cluster: m.Cluster, Store: store, Replicas: replicas, Group: m.Group, Logger: m.Logger})
}

// Spec returns a job that applies a function to one small file.
func Spec(t testing.TB, function, input string) api.JobSpec {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input")
	Must(t, os.WriteFile(path, []byte(input), 0o600))
	return api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Func, Func: function}, Inputs: []string{path}}
}

// Manifest returns a new job with the given number of map tasks. Its input does not exist.
func Manifest(tasks int) *protocol.Manifest {
	now := time.Now().Truncate(time.Second)
	m := &protocol.Manifest{
		Version: protocol.ManifestVersion, Nonce: make([]byte, 16), Copies: protocol.DefaultCopies, Mode: protocol.Provenance,
		Stages:  scheduler.Stages(scheduler.Chain{Table: rpc.EmptyBlock, Splits: tasks, Map: protocol.Program{Kind: protocol.Func, Func: "f@1"}}),
		Limits:  protocol.Limits{Memory: 1 << 30, Log: 1 << 20, Output: 1 << 30, Timeout: time.Hour},
		Created: now, RunUntil: now.Add(protocol.RunFor), KeepUntil: now.Add(protocol.RunFor + protocol.KeepFor),
	}
	_, _ = rand.Read(m.Nonce) // never fails
	return m
}

// JobID returns a distinct ID for each number. No manifest has it.
func JobID(number int) protocol.CID {
	return protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, "job ", number))
}

// Receipt signs a receipt with an inlined result that depends on the signer and the task.
func Receipt(t testing.TB, key crypto.PrivKey, job protocol.CID, task protocol.Key) protocol.SignedReceipt {
	t.Helper()
	by, err := peer.IDFromPrivateKey(key)
	Must(t, err)
	block := fmt.Appendf(nil, "result of %s by %s\n", task, by)
	r := protocol.Receipt{Job: job, Task: task, Result: protocol.NewCID(protocol.CodecRaw, block), Size: int64(len(block)), Worker: by, Block: block}
	signed, err := protocol.SignReceipts([]protocol.Receipt{r}, key)
	Must(t, err)
	return signed[0]
}

// Fact signs a fact with the current time.
func Fact(t testing.TB, key crypto.PrivKey, f protocol.Fact) protocol.Signed {
	t.Helper()
	f.At = time.Now()
	signed, err := protocol.SignFact(f, key)
	Must(t, err)
	return signed
}
