package mesh

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

// gate holds back the calls that run in one process. Each process starts with a closed gate.
type gate struct {
	f       *call.Func[int, int]
	entered atomic.Int64 // calls that have reached the gate

	mu     sync.Mutex
	opened chan struct{} // closed while the gate is open
}

func newGate() *gate {
	g := &gate{opened: make(chan struct{})}
	g.f = call.Define("backlog@1", g.pass)
	return g
}

func answer(i int) int { return 3*i + 1 }

func (g *gate) pass(ctx context.Context, i int) (int, error) {
	g.entered.Add(1)
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()

	select {
	case <-opened:
		return answer(i), nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// order is a request to a node's process. The harness opens and closes a gate in turn.
type order string

const (
	openGate    order = "open"
	closeGate   order = "close"
	readHeap    order = "heap"    // returns the live bytes
	readEntered order = "entered" // returns gate.entered
)

func (g *gate) obey(o order) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch o {
	case openGate:
		close(g.opened)
	case closeGate:
		g.opened = make(chan struct{})
	case readEntered:
		return g.entered.Load()
	case readHeap:
		runtime.GC()
		runtime.GC() // the second one frees what a sync.Pool held
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	return 0
}

const orderPath = "/bench/"

// program returns the program of nodes whose calls pass g.
func (g *gate) program() *cluster.Program {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	return &cluster.Program{
		Name:   "mesh",
		Config: node.Config{Funcs: call.Funcs(g.f), NoNAT: true, NoRelay: true, Logger: logger},
		Routes: func(mux *http.ServeMux) {
			mux.HandleFunc("POST "+orderPath+"{order}", func(w http.ResponseWriter, r *http.Request) {
				_ = json.NewEncoder(w).Encode(g.obey(order(r.PathValue("order")))) // if it fails, so does ask
			})
		},
	}
}

// ask sends an order to a member's process.
func (t *trial) ask(m *cluster.Member, o order) (reply int64) {
	response, err := m.Client.Do(t.Context(), &route.Request{Method: http.MethodPost, URL: orderPath + string(o)})
	t.Must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	t.Must(err)
	if json.Unmarshal(body, &reply) != nil {
		t.Fatalf("node %d answered %q to the order %s", m.Index, body, o)
	}
	return reply
}
