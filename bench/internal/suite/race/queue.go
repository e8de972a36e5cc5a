package race

import (
	"fmt"
	"slices"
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

// The ways in which a rival gets its jobs.
const (
	oneByOne = "single"
	inBulk   = "bulk"
)

const findPostgres = "ls /usr/lib/postgresql/*/bin/initdb"

var durableIdentity = call.Define("identity@1", identity)

// queueRace compares durable calls with job queues on a database.
var queueRace = race{
	name: "go-durable", workload: "Go: %d durable calls, each submitted by itself", size: 10_000, nodes: 3, warm: true,
	ours: entrant{
		name: meshName, on: thisProgram, ownMesh: true, run: durableCalls(runCalls),
		keeps: "all that it has accepted, on three disks",
	},
	rivals: []entrant{
		{
			name: "River", run: queueRival("river", oneByOne), setup: findPostgres, target: 1,
			keeps: "all that it has accepted, on one disk",
		},
		{
			name: "asynq", run: queueRival("asynq", oneByOne), setup: "command -v redis-server",
			keeps: "only the last snapshot of Redis, which may be minutes old",
		},
	},
}

// bulkQueueRace compares SubmitAll with River's bulk insert.
var bulkQueueRace = race{
	name: "go-durable-all", workload: "Go: %d durable calls, all submitted at once", size: 100_000, nodes: 3, warm: true,
	ours: entrant{
		name: meshName, on: thisProgram, ownMesh: true, run: durableCalls(runAll),
		keeps: "all that it has accepted, on three disks",
	},
	rivals: []entrant{{
		name: "River", run: queueRival("river", inBulk), setup: findPostgres, target: 1,
		keeps: "all that it has accepted, on one disk",
	}},
}

// durableCalls times the calls that run makes, and the work that they leave for later.
func durableCalls(run func(*lap) float64) func(*lap) float64 {
	return func(l *lap) float64 {
		calls := run(l)
		l.add(callsPart, "s", calls)
		return addUpkeep(l, calls)
	}
}

// addUpkeep returns the seconds of the calls plus those of archiving their jobs and collecting their garbage.
func addUpkeep(l *lap, calls float64) float64 {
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

// runAll submits the calls as one job, checks their values, and returns the seconds until all values had arrived.
func runAll(l *lap) float64 {
	items := make([]int, l.size)
	for i := range items {
		items[i] = i
	}

	var values []int
	seconds := timed(func() {
		job, err := durableIdentity.SubmitAll(l.Context(), l.mesh.Local(), items)
		l.Must(err)
		values, err = job.Wait(l.Context())
		l.Must(err)
	})
	if !slices.Equal(values, items) {
		l.Must(fmt.Errorf("the %d values differ from the %d items", len(values), len(items)))
	}
	return seconds
}

// queueRival runs the program in bench/rivals/queues, which prints the parts of its own time.
func queueRival(name, way string) func(*lap) float64 {
	return func(l *lap) float64 {
		const build = `go build -C bench/rivals/queues -o "$OUT" .`
		l.shell(build)
		l.cpu = 0
		out, _ := l.shell(`exec "$OUT" "$1" "$SIZE" "$2" "$3"`, name, strconv.Itoa(queueClients), way)
		var calls, collect float64
		_, err := fmt.Sscan(out, &calls, &collect)
		l.Must(err)
		l.add(callsPart, "s", calls)
		l.add(collectPart, "s", collect)
		return calls + collect
	}
}
