package race

import (
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

const (
	// queueClients is the number of goroutines that submit calls, one by one.
	queueClients = 32
	// maxOpenCalls bounds the mesh's backlog, and equals the rivals' number of workers.
	maxOpenCalls = 100
	// archivePause is the time that nodes get to archive the last jobs, which they do 5 s after a job's last use.
	archivePause = 7 * time.Second
)

// Names of the parts of a queue's time.
const (
	callsPart   = "Calls"
	archivePart = "Archive"
	collectPart = "Collect"
)

var durableIdentity = call.Define("identity@1", identity)

// queueRace compares durable calls with job queues on a database.
var queueRace = race{
	name: "go-durable", workload: "Go: %d durable calls, each submitted by itself", size: 10_000, nodes: 3,
	ours: entrant{
		name: meshName, on: thisProgram, ownMesh: true, run: durableCalls,
		keeps: "all that it has accepted, on three disks",
	},
	rivals: []entrant{
		{
			name: "River", run: queueRival("river"), setup: "ls /usr/lib/postgresql/*/bin/initdb", target: 1,
			keeps: "all that it has accepted, on one disk",
		},
		{
			name: "asynq", run: queueRival("asynq"), setup: "command -v redis-server",
			keeps: "only the last snapshot of Redis, which may be minutes old",
		},
	},
}

// durableCalls times the calls, and the work that they leave for later.
func durableCalls(l *lap) float64 {
	calls := runCalls(l)
	l.add(callsPart, "s", calls)

	// The nodes are idle for most of the pause, so only their CPU time counts.
	before := l.mesh.CPUSeconds()
	l.Sleep(archivePause)
	archive := l.mesh.CPUSeconds() - before
	l.add(archivePart, "s", archive)

	// A node's own first collection comes 11 minutes after its start. A requested collection releases the
	// inputs of ended jobs only with All.
	collect := timed(func() { l.Must(l.mesh.Collect(l.Context(), node.CollectOptions{All: true})) })
	l.add(collectPart, "s", collect)

	return calls + archive + collect
}

// runCalls submits the calls, checks their values as they arrive, and returns the seconds that this took.
func runCalls(l *lap) float64 {
	var open errgroup.Group
	open.SetLimit(maxOpenCalls)
	clients := make(chan struct{}, queueClients)
	ctx := l.Context()
	submitAndWait := func(i int) error {
		clients <- struct{}{}
		job, err := durableIdentity.Submit(ctx, l.mesh.Local(), i)
		<-clients
		if err != nil {
			return err
		}
		got, err := job.Wait(ctx)
		if err == nil && got != i {
			return fmt.Errorf("call %d has returned %d", i, got)
		}
		return err
	}
	return timed(func() {
		for i := range l.size {
			open.Go(func() error { return submitAndWait(i) })
		}
		l.Must(open.Wait())
	})
}

// queueRival runs the program in bench/rivals/queues, which prints the parts of its own time.
func queueRival(name string) func(*lap) float64 {
	return func(l *lap) float64 {
		const build = `go build -C bench/rivals/queues -o "$OUT" .`
		l.shell(build)
		l.cpu = 0
		out, _ := l.shell(`exec "$OUT" "$1" "$SIZE" "$2"`, name, strconv.Itoa(queueClients))
		var calls, collect float64
		_, err := fmt.Sscan(out, &calls, &collect)
		l.Must(err)
		l.add(callsPart, "s", calls)
		l.add(collectPart, "s", collect)
		return calls + collect
	}
}
