//go:build e2e

package storage

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

var (
	crashes   = flag.Int("crashes", 20, "how often TestCrashes kills a process that writes and collects")
	crashSeed = flag.Uint64("crash-seed", 0, "what the moments of TestCrashes come from; 0: the time")
)

// Settings of the child process.
const (
	crashDir     = "STORAGE_TEST_CRASH" // its store; unset in the parent
	crashRound   = "STORAGE_TEST_CRASH_ROUND"
	crashWriters = 3
	crashLive    = 5 // DAGs that a writer leaves leased
	crashFuse    = 30 * time.Millisecond
)

// TestCrashes runs a child process that writes, leases, deletes and collects, and prints what the
// store acknowledged. It kills the child at random moments and checks that nothing acknowledged is
// lost.
func TestCrashes(t *testing.T) {
	if dir := os.Getenv(crashDir); dir != "" {
		round, err := strconv.Atoi(os.Getenv(crashRound))
		ok(t, err)
		workUntilKilled(dir, round)
		return
	}
	needs.NotShort(t, "the test kills many processes")
	t.Parallel()
	seed := *crashSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("moments from -crash-seed %d", seed)
	c := crashing{t: t, dir: t.TempDir(), rand: rand.New(rand.NewPCG(seed, 0)), kept: map[int]bool{}, known: map[int]bool{}}
	for round := range *crashes {
		c.run(round)
		c.check(round)
	}
	t.Logf("%d crashes, %d DAGs kept, %d of them to the end", *crashes, len(c.known), len(c.kept))
	if *crashes >= 20 && len(c.known) < *crashes {
		t.Errorf("only %d DAGs were kept in %d rounds: this tests nothing", len(c.known), *crashes)
	}
}

// crashing is the state of the parent process.
type crashing struct {
	t     *testing.T
	dir   string
	rand  *rand.Rand
	kept  map[int]bool // DAGs that must be stored
	known map[int]bool // DAGs that were stored at some time
}

// run starts a child on the store, kills it and reads its output.
func (c *crashing) run(round int) {
	child := exec.Command(os.Args[0], "-test.run", "^TestCrashes$")
	child.Env = append(os.Environ(), crashDir+"="+c.dir, fmt.Sprintf("%s=%d", crashRound, round))
	var errs bytes.Buffer
	child.Stderr = &errs
	out, err := child.StdoutPipe()
	ok(c.t, err)
	ok(c.t, child.Start())
	lines := bufio.NewScanner(out)
	fuse := func() {
		time.AfterFunc(time.Duration(c.rand.Int64N(int64(crashFuse))), func() { _ = child.Process.Kill() })
	}
	// Kill it shortly after some number of lines, so that it makes progress on a busy machine too.
	// Sometimes kill it right after it starts, possibly while it opens the store.
	lit := c.rand.IntN(60)
	if c.rand.IntN(5) == 0 {
		lit = -1
		fuse()
	}
	for n := 0; lines.Scan(); n++ {
		if n == lit || c.t.Failed() {
			fuse()
		}
		word, rest, _ := strings.Cut(lines.Text(), " ")
		c.heard(round, word, rest)
	}
	ok(c.t, lines.Err())
	if err := child.Wait(); err == nil || child.ProcessState.Exited() {
		c.t.Fatalf("round %d: the process ended by itself: %v\n%s", round, err, errs.Bytes())
	}
}

func (c *crashing) heard(round int, word, rest string) {
	i, _ := strconv.Atoi(rest)
	switch word {
	case "kept":
		c.kept[i], c.known[i] = true, true
	case "ending":
		delete(c.kept, i)
	case "open":
	default:
		c.t.Errorf("round %d: %s %s", round, word, rest)
	}
}

// check opens the store and verifies the acknowledged writes.
func (c *crashing) check(round int) {
	c.t.Helper()
	s, err := Open(c.dir)
	ok(c.t, err)
	defer func() { ok(c.t, s.Close()) }()
	checkStore(c.t, s)
	leased := leases(c.t, s)
	for i := range c.kept {
		name, blocks := crashDAG(i)
		if l, here := leased[name]; !here || len(l.Roots) != 1 || l.Roots[0] != blocks[len(blocks)-1].name {
			c.t.Errorf("round %d: the lease %s is lost", round, name)
		}
	}
	for i := range c.known {
		c.dag(s, round, i)
	}
	for name := range leased { // includes unacknowledged leases, whose content was written first
		i, err := strconv.Atoi(name)
		ok(c.t, err)
		c.kept[i], c.known[i] = true, true
		c.dag(s, round, i)
	}
	checkStore(c.t, s)
	c.damage(s, round)
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// dag checks that a DAG is complete, or else that it was allowed to be lost and is not reported as
// complete.
func (c *crashing) dag(s *Store, round, i int) {
	_, blocks := crashDAG(i)
	whole := true
	for _, b := range blocks {
		data, err := s.get(c.t.Context(), b.name)
		if err == nil && bytes.Equal(data, b.data) {
			continue
		}
		whole = false
		if c.kept[i] {
			c.t.Errorf("round %d: block %s of DAG %d is lost: %v", round, b.name, i, err)
		}
	}
	missing, err := s.Missing(c.t.Context(), blocks[len(blocks)-1].name, 10)
	ok(c.t, err)
	if whole != (len(missing) == 0) {
		c.t.Errorf("round %d: DAG %d is whole: %v, and lacks %d blocks", round, i, whole, len(missing))
	}
}

// damage corrupts a block's file, checks that this is detected, and writes the block again.
func (c *crashing) damage(s *Store, round int) {
	for i := range c.kept {
		_, blocks := crashDAG(i)
		b := blocks[0]
		path := blockFile(c.t, c.dir, b.name)
		if round%2 == 0 {
			flip(c.t, path, c.rand.IntN(len(b.data)))
		} else {
			ok(c.t, os.Truncate(path, c.rand.Int64N(int64(len(b.data)))))
		}
		_, damaged := scrub(c.t, s)
		equal(c.t, "damaged", fmt.Sprint(damaged), fmt.Sprint([]protocol.CID{b.name}))
		missing, err := s.Missing(c.t.Context(), blocks[len(blocks)-1].name, 10)
		ok(c.t, err)
		equal(c.t, "missing", fmt.Sprint(missing), fmt.Sprint(damaged))
		ok(c.t, s.Put(c.t.Context(), b.name, b.data))
		return
	}
}

type crashBlock struct {
	name protocol.CID
	data []byte
}

// crashDAG returns the lease name and the blocks of DAG i: a large and a small block of its own,
// some shared blocks, and the root last.
func crashDAG(i int) (lease string, blocks []crashBlock) {
	add := func(codec uint64, data []byte) protocol.CID {
		b := crashBlock{protocol.NewCID(codec, data), data}
		blocks = append(blocks, b)
		return b.name
	}
	own := []protocol.CID{add(protocol.CodecRaw, dagtest.Noise(uint64(1000+i), 6000)), add(protocol.CodecRaw, dagtest.Noise(uint64(1000+i), 200))}
	shared := []protocol.CID{add(protocol.CodecRaw, dagtest.Noise(uint64(i%5), 9000)), add(protocol.CodecRaw, dagtest.Noise(uint64(i%3), 100))}
	inner := add(protocol.CodecDagCBOR, protocol.Encode(linked{Name: "shared", Links: shared}))
	add(protocol.CodecDagCBOR, protocol.Encode(linked{Name: fmt.Sprint(i), Links: append(own, inner)}))
	return fmt.Sprint(i), blocks
}

// say sends a line to the parent in a single write.
func say(format string, args ...any) {
	_, _ = os.Stdout.WriteString(fmt.Sprintf(format+"\n", args...))
}

// workUntilKilled is the main function of the child.
func workUntilKilled(dir string, round int) {
	s, err := Open(dir)
	if err != nil {
		say("opening: %v", err)
		return
	}
	var live []int // DAGs that earlier children left leased
	err = s.Leases(func(l Lease) error {
		i, err := strconv.Atoi(l.Name)
		live = append(live, i)
		return err
	})
	if err != nil {
		say("listing: %v", err)
	}
	say("open")
	var group sync.WaitGroup
	group.Go(func() { collectForever(s) })
	for w := range crashWriters {
		inherited := live[len(live)*w/crashWriters : len(live)*(w+1)/crashWriters]
		group.Go(func() { writeForever(s, append([]int(nil), inherited...), round*1_000_000+w) })
	}
	group.Wait()
}

func collectForever(s *Store) {
	for n := 0; ; n++ {
		o := CollectOptions{All: n%2 == 0, MinAge: time.Nanosecond, DryRun: n%7 == 6}
		if _, err := s.Collect(context.Background(), Kept{}, o); err != nil {
			say("collecting: %v", err)
		}
		if n%10 == 9 {
			_, err := s.Scrub(context.Background(), ScrubOptions{BytesPerSecond: -1}, func(c protocol.CID) { say("damaged: %s", c) })
			if err != nil {
				say("scrubbing: %v", err)
			}
		}
	}
}

// writeForever leases DAGs and releases them again.
func writeForever(s *Store, live []int, next int) {
	for ; ; next += crashWriters {
		if err := keepDAG(s, next); err != nil {
			say("keeping %d: %v", next, err)
			return
		}
		for live = append(live, next); len(live) > crashLive; {
			at := rand.IntN(len(live))
			if err := endDAG(s, live[at]); err != nil {
				say("giving up %d: %v", live[at], err)
				return
			}
			live = append(live[:at], live[at+1:]...)
		}
	}
}

func keepDAG(s *Store, i int) error {
	name, blocks := crashDAG(i)
	h := s.Hold()
	defer h.Release()
	for _, b := range blocks {
		if _, err := h.Add(context.Background(), b.name.Codec(), b.data); err != nil {
			return err
		}
	}
	root := blocks[len(blocks)-1].name
	if err := s.Lease(name, []protocol.CID{root}, nil, time.Now().Add(time.Hour)); err != nil {
		return err
	}
	h.Release()
	say("kept %d", i)
	missing, err := s.Missing(context.Background(), root, 10)
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("it lacks %v", missing)
	}
	return err
}

// endDAG releases a DAG for collection. Sometimes it also requests the DAG once more or deletes one
// of its blocks.
func endDAG(s *Store, i int) error {
	name, blocks := crashDAG(i)
	say("ending %d", i)
	if err := s.Unlease(name); err != nil {
		return err
	}
	switch rand.IntN(3) {
	case 0:
		return s.Delete(context.Background(), blocks[rand.IntN(2)].name)
	case 1:
		_, err := s.Complete(context.Background(), blocks[len(blocks)-1].name)
		return err
	}
	return nil
}
