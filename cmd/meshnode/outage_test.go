//go:build e2e && linux

package main_test

import (
	"context"
	"encoding/json"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

var ends = flag.Int("ends", 0, "number of failures in TestPowerIsCut and TestKilledAtAnyMoment (default 50 and 100)")

// TestPowerIsCut simulates power loss while a node adds, receives or hands over files. Each time,
// its store must open, contain everything that it acknowledged and synced, and claim nothing that
// is missing.
func TestPowerIsCut(t *testing.T) {
	needs.Time(t, "it cuts the power 50 times")
	if os.Geteuid() != 0 {
		needs.NotRun(t, "a loop file system needs root")
	}
	needs.Tools(t, "mkfs.ext4", "mount", "umount", "cp")
	m := newMachine(t)
	d := &loopDisk{m: m, dir: filepath.Join(m.dir, "b"), image: filepath.Join(m.dir, "image")}
	d.make()
	s := &crashTest{m: m, cut: d.cut}
	s.run(50)
}

// TestKilledAtAnyMoment is like TestPowerIsCut with kill -9, after which nothing may be missing.
func TestKilledAtAnyMoment(t *testing.T) {
	needs.Time(t, "a node is killed 100 times")
	s := &crashTest{m: newMachine(t)}
	s.run(100)
}

// loopDisk is a file system in a file.
type loopDisk struct {
	m          *machine
	dir, image string
	cuts       int
}

func (d *loopDisk) do(program string, args ...string) {
	d.m.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		d.m.t.Fatalf("%s %v: %v: %s", program, args, err, out)
	}
}

func (d *loopDisk) make() {
	t := d.m.t
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	d.do("truncate", "-s", "2G", d.image)
	d.do("mkfs.ext4", "-q", d.image)
	if out, err := exec.Command("mount", "-o", "loop", d.image, d.dir).CombinedOutput(); err != nil {
		needs.NotRun(t, "cannot mount a loop file system: %v: %s", err, out)
	}
	t.Cleanup(func() { d.do("umount", "-l", d.dir) })
}

// cut discards the kernel's unwritten data, kills the process and mounts what remains. It mounts a
// copy, because other processes may still hold the old image.
func (d *loopDisk) cut(p *process) {
	t := d.m.t
	t.Helper()
	f, err := os.Open(d.dir)
	if err != nil {
		t.Fatal(err)
	}
	const shutdown, withoutFlush = 0x8004587d, 2 // ext4 ioctl and flag
	err = unix.IoctlSetPointerInt(int(f.Fd()), shutdown, withoutFlush)
	_ = f.Close()
	if err != nil {
		t.Fatalf("cutting the power: %v", err)
	}
	p.kill()
	d.do("umount", "-l", d.dir)
	d.cuts++
	next := filepath.Join(d.m.dir, "image"+strconv.Itoa(d.cuts))
	d.do("cp", "--sparse=always", d.image, next)
	if err := os.Remove(d.image); err != nil {
		t.Fatal(err)
	}
	d.image = next
	d.do("mount", "-o", "loop", d.image, d.dir)
}

// crashTest repeatedly crashes node b while node a keeps running.
type crashTest struct {
	m    *machine
	cut  func(p *process) // nil for kill -9
	a, b *process

	mu   sync.Mutex
	kept []keptFile // files that b acknowledged
}

type keptFile struct {
	cid  protocol.CID
	at   time.Time // time of the acknowledgment
	read int       // number of crashes that it has survived
}

func (s *crashTest) run(times int) {
	t := s.m.t
	if *ends > 0 {
		times = *ends
	}
	s.a = s.m.start("a")
	s.b = s.m.start("b", "--join", s.a.invite())
	s.m.meets(s.a, s.b)
	var most time.Duration // longest time from the last sync to a power cut
	for round := range times {
		if round > 0 {
			s.b = s.m.start("b")
			s.m.meets(s.a, s.b)
		}
		stop := s.adding()
		time.Sleep(time.Duration(300+rand.IntN(2500)) * time.Millisecond) // crash at a random moment
		if round%5 == 4 {                                                 // crash during a handover
			_ = s.b.cmd.Process.Signal(os.Interrupt)
			time.Sleep(time.Duration(rand.IntN(1000)) * time.Millisecond)
		}
		safe := time.Now()
		if s.cut == nil {
			s.b.kill()
		} else {
			if info, err := os.Stat(filepath.Join(s.b.home, "store", "synced")); err == nil &&
				info.ModTime().Unix() > 0 { // otherwise nothing has been synced yet
				safe = info.ModTime()
				most = max(most, time.Since(safe))
			} else {
				safe = time.Time{}
			}
			s.cut(s.b)
		}
		stop()
		s.check(round, safe, round == times-1)
	}
	t.Logf("%d files, %d crashes; at most %v of writes were unsynced at a power cut", len(s.kept), times, most)
	if len(s.kept) < times {
		t.Errorf("only %d files were kept: this tests nothing", len(s.kept))
	}
}

// adding adds files on both nodes until the caller calls stop.
func (s *crashTest) adding() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i, p := range []*process{s.a, s.b} {
		wg.Go(func() {
			file := filepath.Join(s.m.dir, "new"+strconv.Itoa(i))
			for ctx.Err() == nil {
				content := make([]byte, []int{100, 10_000, 100_000, 1_500_000}[rand.IntN(4)])
				_, _ = rand.NewChaCha8([32]byte{byte(rand.Uint32()), byte(rand.Uint32()), byte(rand.Uint32()), byte(rand.Uint32()), byte(i)}).Read(content)
				if err := os.WriteFile(file, content, 0o600); err != nil {
					s.m.t.Error(err)
					return
				}
				var added struct {
					CID    protocol.CID `json:"cid"`
					Copies int          `json:"copies"`
				}
				out, _ := exec.CommandContext(ctx, p.bin, "--dir", p.home, "add", "--json", file).Output()
				if json.Unmarshal(out, &added) == nil && added.Copies == 2 {
					s.mu.Lock()
					s.kept = append(s.kept, keptFile{cid: added.CID, at: time.Now()})
					s.mu.Unlock()
				}
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// check verifies b's store and leaves it marked as not cleanly closed. It reads the newest files
// and a sample of the older ones, or all of them.
func (s *crashTest) check(round int, safe time.Time, all bool) {
	t := s.m.t
	t.Helper()
	store, err := storage.Open(filepath.Join(s.b.home, "store"))
	if err != nil {
		t.Fatalf("crash %d: the store does not open: %v", round, err)
	}
	lost := 0
	var there []keptFile
	for _, f := range s.kept {
		whole, err := store.Complete(t.Context(), f.cid)
		if err != nil {
			t.Fatal(err)
		}
		if f.read++; all || f.read <= 2 || rand.IntN(20) == 0 {
			err = storage.Walk(t.Context(), store, f.cid, func(protocol.CID, []byte) error { return nil })
		}
		switch {
		case whole && err != nil:
			t.Errorf("crash %d: the store claims to have %s: %v", round, f.cid, err)
		case !whole && f.at.Before(safe):
			t.Errorf("crash %d: %s was acknowledged %v earlier but is lost", round, f.cid, safe.Sub(f.at))
		case !whole:
			lost++
		default:
			there = append(there, f)
		}
	}
	s.kept = there
	if lost > 0 {
		t.Logf("crash %d: %d unsynced files were lost, which is allowed", round, lost)
	}
	store.Doubt()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if t.Failed() {
		t.FailNow()
	}
}
