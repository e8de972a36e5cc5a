package race

import (
	"fmt"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/node/call"
)

const (
	// queueClients is the number of goroutines that submit calls, one by one.
	queueClients = 32
	// maxOpenCalls bounds the mesh's backlog, and equals the rivals' number of workers.
	maxOpenCalls = 100
)

var durableIdentity = call.Define("identity@1", identity)

// queueRace compares durable calls with job queues on a database.
var queueRace = race{
	name: "go-durable", workload: "Go: %d durable calls, each submitted by itself", size: 10_000, nodes: 3,
	ours: entrant{name: meshName, on: thisProgram, run: durableCalls, keeps: "all that it has accepted, on three disks"},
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

// durableCalls submits the calls, and collects their values as they arrive.
func durableCalls(l *lap) float64 {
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

// queueRival runs the program in bench/rivals/queues, which prints its own time.
func queueRival(name string) func(*lap) float64 {
	return func(l *lap) float64 {
		const build = `go build -C bench/rivals/queues -o "$OUT" .`
		l.shell(build)
		l.cpu = 0
		out, _ := l.shell(`exec "$OUT" "$1" "$SIZE" "$2"`, name, strconv.Itoa(queueClients))
		seconds, err := strconv.ParseFloat(out, 64)
		l.Must(err)
		return seconds
	}
}
