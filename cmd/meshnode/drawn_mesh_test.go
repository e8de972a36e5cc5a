package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/internal/testkit/drawn"
	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

const (
	// sampleInterval is how often a simulation counts its messages.
	sampleInterval = 2 * time.Second
	// longestOutage ends the counting. All nodes are off for longer only while the jobs expire, which takes a year.
	longestOutage = time.Hour
	// warmUp lets the nodes learn what the others offer.
	warmUp = 10 * time.Second
	// changeTimeout bounds a start and a drain.
	changeTimeout = 3 * time.Minute
	// shutdownTimeout lets the shorter programs finish, and interrupts the longest.
	shutdownTimeout = 10 * time.Second
)

// TestDrawnMesh plays drawn stories on a testnet in virtual time. The users' commands run in this process.
func TestDrawnMesh(t *testing.T) {
	needs.NoRace(t, raceDetector, "the detector cannot handle long simulations")
	drawn.Suite{Driver: story.InMesh, Start: startSimulation}.Run(t)
}

// simulation implements play.Simulation.
type simulation struct {
	t       *testing.T
	dir     string
	net     *testnet.Net
	indexes map[string]int // of the story's nodes in net
	stderr  *os.File       // that of all commands
	cut     map[int]bool
	parked  sync.Map // its keys are the IDs of the jobs that any node has parked
	*simulatedPrograms

	mu      sync.Mutex
	servers map[int]*memoryServer // of the nodes that run
	samples []model.Sample
}

func startSimulation(t *testing.T, s story.Story, run func(play.Driver)) {
	sim := &simulation{t: t, dir: t.TempDir(), indexes: map[string]int{}, cut: map[int]bool{}, servers: map[int]*memoryServer{}}
	sim.simulatedPrograms = newSimulatedPrograms()
	sim.isolateProcess()

	testnet.Simulate(t, sim.configure(s), func(t *testing.T, net *testnet.Net) {
		sim.t = t
		sim.net = net
		for _, i := range net.Alive() {
			sim.serve(i)
		}
		defer sim.closeServers()
		defer lifetime.Start(t.Context(), sim.countMessages)()
		time.Sleep(warmUp)
		run(sim)
	})
}

// isolateProcess gives the commands a standard error that can be read back, and only the variables of a plain user.
func (s *simulation) isolateProcess() {
	var err error
	if s.stderr, err = os.Create(filepath.Join(s.dir, "stderr")); err != nil {
		s.t.Fatal(err)
	}
	os.Stderr = s.stderr

	kept := map[string]string{"PATH": os.Getenv("PATH"), "TMPDIR": os.TempDir(), "HOME": s.dir, config.NoBatteryVariable: "1"}
	os.Clearenv()
	for name, value := range kept {
		s.t.Setenv(name, value)
	}

	// The first call starts a goroutine, for which virtual time would wait if a command made that call.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

// configure places the story's nodes in a testnet. Its regions alternate, so some places stay empty.
func (s *simulation) configure(st story.Story) testnet.Config {
	cfg := testnet.Config{
		Dir: filepath.Join(s.dir, "nodes"), Regions: 1, AllowExec: true, Shell: s.runShell,
		Roles: map[int][]string{}, GPUs: map[int][]protocol.GPU{}, Quotas: map[int]int64{}, Portable: map[int]bool{},
		NodeSlots: map[int]int{}, NodeFuncs: map[int]map[string]node.Func{}, Absent: map[int]bool{}, Lite: map[int]bool{},
	}
	if slices.ContainsFunc(st.Nodes(), func(op story.Op) bool { return op.Has(story.Far) }) {
		cfg.Regions = 2
	}
	tuning.Of(&cfg).Window = st[0].Number(story.Window, 0)
	tuning.Of(&cfg).Majority = st[0].Has(story.Majority)
	cfg.Logger = func(int) *slog.Logger { return slog.New(parkingLog{&s.parked}) }

	for _, op := range st.Nodes() {
		i := cfg.Nodes
		if isFar := i%cfg.Regions == 1; isFar != op.Has(story.Far) {
			cfg.Absent[i] = true
			i++
		}
		cfg.Nodes = i + 1
		s.indexes[op.Target] = i
		s.names[i] = op.Target

		cfg.Absent[i] = op.Has(story.Late)
		cfg.Lite[i] = op.Has(story.Lite)
		cfg.Portable[i] = op.Has(story.Laptop)
		cfg.NodeSlots[i] = op.Number(story.Slots, 1)
		cfg.NodeFuncs[i] = s.funcs(i)
		if op.Has(story.Guest) {
			cfg.Roles[i] = []string{protocol.RoleSubmit}
		}
		if op.Has(story.GPUs) {
			cfg.GPUs[i] = []protocol.GPU{{ID: "0"}}
		}
		if op.Has(story.Quota) {
			cfg.Quotas[i] = play.QuotaSize
		}
	}
	return cfg
}

// parkingLog is a slog.Handler that only collects the IDs of parked jobs.
type parkingLog struct{ jobs *sync.Map }

func (l parkingLog) Enabled(_ context.Context, level slog.Level) bool {
	return level == slog.LevelDebug
}

func (l parkingLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l parkingLog) WithGroup(string) slog.Handler      { return l }

func (l parkingLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message != "job parked" {
		return nil
	}
	for attr := range r.Attrs {
		if attr.Key == "job" {
			l.jobs.Store(attr.Value.String(), true)
		}
	}
	return nil
}

func (s *simulation) WasParked(id string) bool {
	_, ok := s.parked.Load(id)
	return ok
}

func (s *simulation) node(name string) *node.Node { return s.net.Node(s.indexes[name]) }

func (s *simulation) Place(name string) play.Place {
	inMesh := fmt.Sprintf("node-%02d", s.indexes[name])
	place := play.Place{Name: inMesh, NodeDir: filepath.Join(s.dir, "nodes", inMesh), Home: filepath.Join(s.dir, "homes", name)}
	if err := os.MkdirAll(place.Home, 0o777); err != nil {
		s.t.Error(err)
	}
	return place
}

// Run returns all that any command has printed to standard error meanwhile.
func (s *simulation) Run(ctx context.Context, c play.Command) play.Reply {
	if c.Dir != "" {
		if err := becomeUser(c); err != nil {
			s.t.Error(err)
		}
	}
	s.mu.Lock()
	server := s.servers[s.indexes[c.Node]]
	s.mu.Unlock()

	var stdout strings.Builder
	a := &app{Connect: server.connect}
	root := newRoot(a)
	root.SetArgs(append([]string{"--dir", s.Place(c.Node).NodeDir}, c.Args...))
	root.SetOut(&stdout)
	root.SetIn(strings.NewReader(program.Input))

	from, _ := s.stderr.Seek(0, io.SeekCurrent) // a regular file can seek
	status := a.execute(ctx, root)
	to, _ := s.stderr.Seek(0, io.SeekCurrent)
	stderr, err := io.ReadAll(io.NewSectionReader(s.stderr, from, to-from))
	if err != nil {
		s.t.Error(err)
	}
	return play.Reply{Stdout: stdout.String(), Stderr: string(stderr), Status: status}
}

// becomeUser gives this process the directory and the variables of a command.
func becomeUser(c play.Command) error {
	for _, pair := range append(c.Env, "HOME="+filepath.Dir(c.Dir), "PWD="+c.Dir) {
		name, value, _ := strings.Cut(pair, "=")
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return os.Chdir(c.Dir)
}

func (s *simulation) Begin(fault story.Word, name string) error {
	i := s.indexes[name]
	switch fault {
	case story.Freeze:
		s.net.Hang(i)
	case story.Suspend:
		s.net.Suspend(i)
	case story.Cut:
		s.cut[i] = true
		s.partition()
	case story.Break:
		s.setBroken(i, true)
	case story.Join:
		return s.restart(i, testnet.LoseDisk)
	case story.Drain:
		ctx, cancel := context.WithTimeout(s.t.Context(), changeTimeout)
		defer cancel()
		if _, err := s.net.Node(i).Drain(ctx, node.DrainOptions{}, nil); err != nil {
			return fmt.Errorf("%w; undraining: %v", err, s.net.Node(i).Undrain(s.t.Context()))
		}
		return s.stop(i)
	case story.Stop:
		return s.stop(i)
	case story.Shutdown:
		return s.shutDown(i)
	case story.Kill:
		s.closeServer(i)
		s.net.Kill(i)
	case story.Lose:
		s.closeServer(i)
		s.net.PowerOff(i)
	}
	return nil
}

// stop shuts a node down as meshnode stop does.
func (s *simulation) stop(i int) error {
	defer s.net.Kill(i)
	s.closeServer(i)
	n := s.net.Node(i)
	daemon.HandOver(n, daemon.DefaultStopTimeout, io.Discard)
	return n.Close()
}

// shutDown stops a node as a Go program does. Work that outlasts shutdownTimeout is no error.
func (s *simulation) shutDown(i int) error {
	defer s.net.Kill(i)
	s.closeServer(i)
	ctx, cancel := context.WithTimeout(s.t.Context(), shutdownTimeout)
	defer cancel()

	err := s.net.Node(i).Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		return nil
	}
	return err
}

func (s *simulation) End(fault story.Word, name string) error {
	i := s.indexes[name]
	switch fault {
	case story.Freeze, story.Suspend:
		s.net.Resume(i)
	case story.Cut:
		delete(s.cut, i)
		s.partition()
	case story.Break:
		s.setBroken(i, false)
	default:
		return s.restart(i, testnet.KeepDisk)
	}
	return nil
}

func (s *simulation) restart(i int, disk testnet.Disk) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), changeTimeout)
	defer cancel()
	err := s.net.Restart(ctx, i, disk)
	s.serve(i)
	return err
}

// partition isolates each node that is cut off.
func (s *simulation) partition() {
	groups := [][]int{nil}
	for _, i := range slices.Sorted(maps.Keys(s.cut)) {
		groups = append(groups, []int{i})
	}
	s.net.Partition(groups...)
}

func (s *simulation) Settle() { time.Sleep(model.CalmAfter) }

func (s *simulation) Blocks(name string) int64 { return s.node(name).Status().Blocks }

func (s *simulation) History() ([]model.Run, []model.Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.allRuns(), slices.Clone(s.samples)
}

func (s *simulation) countMessages(ctx context.Context) {
	lastAlive := time.Now()
	for lifetime.Sleep(ctx, sampleInterval) && time.Since(lastAlive) < longestOutage {
		alive := s.net.Alive()
		if len(alive) > 0 {
			lastAlive = time.Now()
		}

		sample := model.Sample{At: time.Now()}
		for _, i := range alive {
			for _, count := range s.net.Node(i).Status().Sent {
				sample.Sent += count
			}
		}
		s.mu.Lock()
		s.samples = append(s.samples, sample)
		s.mu.Unlock()
	}
}

func (s *simulation) serve(i int) {
	n := s.net.Node(i)
	server := newMemoryServer(nodeapi.Handler(n, n.Status().Dir, slog.New(slog.DiscardHandler)))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servers[i] = server
}

func (s *simulation) closeServer(i int) {
	s.mu.Lock()
	server := s.servers[i]
	s.mu.Unlock()
	server.stop()
}

func (s *simulation) closeServers() {
	for _, i := range s.net.Alive() {
		s.closeServer(i)
	}
}
