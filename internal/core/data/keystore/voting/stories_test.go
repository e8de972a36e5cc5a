package voting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

const settleTime = 20 * time.Second

// newMesh starts nodes that have the key x, and whose voters are in the order of their names.
func newMesh(t *testing.T, names string) *sim {
	s := newSim(1, names, nil)
	t.Cleanup(s.close)
	s.runFor(settleTime)
	voters := s.nodes[0].run.voter.Known().Nodes()
	if want := min(MaxVoters, len(s.nodes[0].run.view.eligible())); len(voters) != want {
		t.Fatalf("there are %d voters, want %d", len(voters), want)
	}
	rank := func(n *simNode) uint { return uint(slices.Index(voters, n.id)) } // the others come last
	slices.SortStableFunc(s.nodes, func(a, b *simNode) int { return cmp.Compare(rank(a), rank(b)) })
	for i, n := range s.nodes {
		n.name = string(rune('a' + i))
	}
	s.mustPut(t, "a", "x", "1")
	return s
}

func (s *sim) named(name string) *simNode { return s.nodes[name[0]-'a'] }

func (s *sim) votersAt(name string) string { return s.namesOf(s.named(name).run.voter.Known().Nodes()) }

func (s *sim) mustPut(t *testing.T, name, key, value string) {
	t.Helper()
	var err error
	s.do(s.named(name), func(r *run) { err = put(r, key, value) })
	if err != nil {
		t.Fatalf("putting %s on %s: %v", key, name, err)
	}
}

func (s *sim) get(name, key string) (value string, err error) {
	s.do(s.named(name), func(r *run) {
		var entry *protocol.Entry
		entry, err = r.node.Read(context.Background(), nameOf(key))
		value = valueOf(entry)
	})
	return value, err
}

func (s *sim) expect(t *testing.T, name, key, want string) {
	t.Helper()
	if got, err := s.get(name, key); got != want || err != nil {
		t.Errorf("%s on %s is %q, %v; want %q", key, name, got, err, want)
	}
}

// play runs events. A word is a verb and the nodes that it hits at once: - stops cleanly, ! loses power, + starts,
// / is cut off, and x is removed.
func (s *sim) play(events string) {
	for word := range strings.FieldsSeq(events) {
		for _, name := range word[1:] {
			switch n := s.named(string(name)); word[0] {
			case '-':
				s.do(n, func(r *run) { _ = r.node.Resign(context.Background()) })
				s.kill(n)
			case '!':
				s.losePower(n)
			case '+':
				s.start(n)
			case 'x':
				n.removed = true
				s.kill(n)
			case '/':
				for _, other := range s.nodes {
					isCut := !strings.Contains(word[1:], other.name)
					s.cut[[2]*simNode{n, other}], s.cut[[2]*simNode{other, n}] = isCut, isCut
				}
			}
		}
		s.changed()
		s.runFor(settleTime)
	}
}

// TestWhereKeysWork covers the table of the manual. Capital letters are laptops.
func TestWhereKeysWork(t *testing.T) {
	for _, c := range []struct{ mesh, events, working string }{
		{"a", "!a +a", "a"}, {"a", "-a +a", "a"},

		{"ab", "-a", "b"}, {"ab", "-b", "a"}, {"ab", "-a -b +a", ""}, {"ab", "-a -b +b", "b"},
		{"ab", "!b", "a"}, {"ab", "!a", ""}, {"ab", "/b", "a"}, {"ab", "!a xa", "b"}, {"ab", "!a +a !a", "b"},
		{"ab", "!ab +a", "a"}, {"ab", "!ab +b", ""},

		{"abc", "-a -b", "c"}, {"abc", "-a -b -c +ab", ""}, {"abc", "-a -b -c +c", "c"}, {"abc", "-a -b -c +ab xc", "ab"},
		{"abc", "!a", "bc"}, {"abc", "!b", "ac"}, {"abc", "/a", "bc"}, {"abc", "!a !c", "b"}, {"abc", "!a !b", ""},
		{"abc", "!a !b +a", ""}, {"abc", "!ab", ""}, {"abc", "!ab xa", ""}, {"abc", "!ab xab", "c"},
		{"abc", "!abc +bc", "bc"}, {"abc", "!abc +ac", "ac"}, {"abc", "!abc +a", ""},

		{"abcd", "/ad", "bc"}, {"abcd", "/cd", "ab"},

		{"abcde", "-a -b -c -d", "e"},
		{"abcde", "!ab", "cde"}, {"abcde", "/ab", "cde"}, {"abcde", "!abc", ""}, {"abcde", "!a !b !c", "de"},
		{"abcde", "!abcde +bde", "bde"}, {"abcde", "!abcde +bd", ""},
		{"abcdefg", "!ab !cd", "efg"}, {"abcdefg", "!abc", ""}, {"abcdefg", "!abcde xabcde", "fg"},

		{"aBC", "-b -c", "a"}, {"aBC", "-a", ""}, {"aBC", "!bc", "a"}, {"aBC", "/bc", "a"}, {"aBC", "!a", ""},
		{"aBC", "!abc +a", "a"}, {"aBC", "!a xa", "bc"}, {"AB", "/b", "a"},
	} {
		t.Run(c.mesh+" "+c.events, func(t *testing.T) {
			s := newMesh(t, c.mesh)
			s.play(c.events)
			working := ""
			for _, n := range s.nodes {
				if n.run == nil {
					continue
				}
				var err error
				began := s.now
				s.do(n, func(r *run) { err = put(r, "y", n.name) })
				unavailable, _ := errors.AsType[*UnavailableError](err)
				switch {
				case err == nil:
					working += n.name
				case unavailable == nil || !unavailable.Offline || unavailable.WasSent || s.now.Sub(began) > 5*time.Second:
					t.Errorf("%s fails after %s with %#v", n.name, s.now.Sub(began), err)
				case slices.ContainsFunc(unavailable.Needed, n.run.view.isAlive) || len(unavailable.Needed) == 0:
					t.Errorf("%s needs %q", n.name, s.namesOf(unavailable.Needed))
				}
			}
			if working != c.working {
				t.Errorf("keys work on %q, want %q", working, c.working)
			}
		})
	}
}

func TestKeysWorkAgainSoonAfterAVoterFails(t *testing.T) {
	for name, fail := range map[string]func(*sim, *simNode){
		"killed": (*sim).kill,
		"frozen": func(s *sim, n *simNode) { s.freeze(n, time.Hour) },
		"slow":   func(_ *sim, n *simNode) { n.delay = time.Minute },
		"full":   func(_ *sim, n *simNode) { n.disk.isFull = true },
	} {
		for _, victim := range []string{"a", "c"} {
			t.Run(name+" "+victim, func(t *testing.T) {
				s := newMesh(t, "abcdef")
				began := s.now
				fail(s, s.named(victim))
				s.mustPut(t, "f", "x", "2")
				if took := s.now.Sub(began); took > 5*time.Second {
					t.Errorf("the write took %s", took)
				}
				s.runFor(settleTime)
				if got, want := s.votersAt("f"), strings.Replace("abcdef", victim, "", 1); got != want {
					t.Errorf("the voters are %q, want %q", got, want)
				}
			})
		}
	}
}

// TestNothingWaitsForTheFailureDetector has a detector that takes an hour.
func TestNothingWaitsForTheFailureDetector(t *testing.T) {
	s := newMesh(t, "abcdefghijklmno")
	s.detection = time.Hour
	client := s.nodes[len(s.nodes)-1]
	takesAtMost := func(limit time.Duration, f func()) {
		t.Helper()
		began := s.now
		f()
		if took := s.now.Sub(began); took > limit {
			t.Fatalf("it took %s", took)
		}
		s.runFor(limit - s.now.Sub(began))
	}
	killFirst := func(count int) {
		voters := slices.DeleteFunc(client.run.voter.Known().Nodes(), func(id peer.ID) bool { return id == client.id })
		for _, id := range voters[:count] {
			s.kill(s.nodeOf(id))
		}
	}

	for round := range 8 {
		killFirst(1)
		takesAtMost(5*time.Second, func() { s.mustPut(t, client.name, "x", fmt.Sprint(round)) })
	}
	killFirst(3)
	for name, operation := range map[string]func(*run) error{
		"put":  func(r *run) error { return put(r, "x", "") },
		"list": func(r *run) error { _, err := r.node.List(context.Background(), nameOf("")); return err },
	} {
		takesAtMost(5*time.Second, func() {
			s.do(client, func(r *run) {
				if unavailable, _ := errors.AsType[*UnavailableError](operation(r)); unavailable == nil || len(unavailable.Needed) != 3 {
					t.Errorf("%s fails with %#v", name, unavailable)
				}
			})
		})
	}
}

func TestALoneFullVoterSaysSo(t *testing.T) {
	s := newMesh(t, "a")
	s.named("a").disk.isFull = true
	s.do(s.named("a"), func(r *run) {
		if err := put(r, "x", "2"); !errors.Is(err, disk.ErrFull) {
			t.Errorf("the write fails with %v", err)
		}
	})
	s.expect(t, "a", "x", "1")
}

func TestAWriteThatWasSentMayHaveHappened(t *testing.T) {
	s := newMesh(t, "ab")
	s.do(s.named("b"), func(r *run) {
		_, err := r.node.Change(context.Background(), nameOf("x"), func(*protocol.Entry) (*protocol.Entry, error) {
			s.kill(s.named("a"))
			return &protocol.Entry{Value: []byte("2")}, nil
		})
		if !errors.Is(err, protocol.ErrUnconfirmed) || errors.Is(err, protocol.ErrNoQuorum) {
			t.Errorf("the write fails with %v", err)
		}
	})
}

func TestAReturningVoterCopiesOnlyWhatDiffers(t *testing.T) {
	const count = 4 * pageRows
	s := newMesh(t, "ab")
	for i := range count {
		s.mustPut(t, "a", fmt.Sprintf("key %05d", i), "old")
	}
	s.play("-b")
	s.mustPut(t, "a", "key 00007", "new")
	s.rowsSent = 0
	s.play("+b")
	if s.rowsSent > pageRows {
		t.Errorf("%d rows have traveled", s.rowsSent)
	}

	s.play("-a")
	s.do(s.named("b"), func(r *run) {
		all, err := r.node.List(context.Background(), nameOf("key "))
		if err != nil || len(all) != count || valueOf(all[7]) != "new" {
			t.Errorf("b lists %d keys, %v", len(all), err)
		}
	})
}

func TestALoneNodeGoesOnFromItsBackup(t *testing.T) {
	s := newMesh(t, "a")
	a := s.named("a")
	backup := a.disk.image.clone()
	s.mustPut(t, "a", "x", "2")
	s.kill(a)
	a.disk = newDisk(backup, 7)
	s.play("+a")
	s.expect(t, "a", "x", "1")
	if a.run.voter.Known().Recovered == 0 {
		t.Error("the epoch does not say that writes may be lost")
	}
}

func TestARestoredVoterIsNoPartOfAQuorum(t *testing.T) {
	s := newMesh(t, "abc")
	backup := s.named("a").disk.image.clone()
	s.mustPut(t, "a", "x", "2")
	s.play("!abc")
	s.named("a").disk = newDisk(backup, 7)
	s.play("+ab")
	for _, name := range []string{"a", "b"} {
		began := s.now
		_, err := s.get(name, "x")
		unavailable, _ := errors.AsType[*UnavailableError](err)
		if unavailable == nil || s.namesOf(unavailable.Needed) != "c" || s.now.Sub(began) > 5*time.Second {
			t.Errorf("after %s, %s fails with %#v", s.now.Sub(began), name, err)
		}
		if o := s.named(name).run.node.Presume(); s.namesOf(o.Needed) != "c" || len(o.Critical) > 0 {
			t.Errorf("%s presumes %+v", name, o)
		}
	}
	s.play("+c")
	s.expect(t, "a", "x", "2")
}

// TestAWriteOfAnEarlierEpochReachesTheNewcomer adds a voter between a laptop's look and its store.
func TestAWriteOfAnEarlierEpochReachesTheNewcomer(t *testing.T) {
	s := newMesh(t, "abC")
	s.play("-b")
	link := [2]*simNode{s.named("a"), s.named("c")}
	s.do(s.named("c"), func(r *run) {
		_, err := r.node.Change(context.Background(), nameOf("x"), func(*protocol.Entry) (*protocol.Entry, error) {
			if s.named("b").run == nil {
				s.cut[link] = true
				s.after(0, func() { s.start(s.named("b")) })
				r.Sleep(context.Background(), settleTime/2)
				s.cut[link] = false
				r.view = r.look()
				s.changed()
			}
			return &protocol.Entry{Value: []byte("2")}, nil
		})
		if err != nil {
			t.Error(err)
		}
	})
	s.play("-a")
	s.expect(t, "b", "x", "2")
}

func TestAVoterDoesNotTakeKeysToAnotherRegion(t *testing.T) {
	s := newMesh(t, "ab")
	s.play("-a -b")
	move := func(name string, isAlone bool) (rows int, err error) {
		d := newDisk(s.named(name).disk.image, s.named(name).disk.seat)
		v, err := OpenVoter(VoterConfig{ID: s.named(name).id, Scope: "elsewhere", Disk: d, IsAlone: isAlone})
		if err == nil && v.Standing().Self.Store == d.seat {
			t.Errorf("%s keeps its seat", name)
		}
		return len(d.rowMap), err
	}
	if rows, err := move("a", false); rows != 0 || err != nil {
		t.Errorf("the former voter moves with %d rows, %v", rows, err)
	}
	if rows, err := move("b", false); rows != 1 || !errors.As(err, new(*MovedError)) {
		t.Errorf("the voter moves with %d rows, %v", rows, err)
	}
	if rows, err := move("b", true); rows != 1 || err != nil {
		t.Errorf("a lone node moves with %d rows, %v", rows, err)
	}
}

func TestAWholeMeshGoesOnFromItsLatestBackup(t *testing.T) {
	s := newMesh(t, "abc")
	backups := map[string]image{}
	for _, name := range []string{"a", "c", "b"} {
		s.mustPut(t, "a", "x", "before the backup of "+name)
		backups[name] = s.named(name).disk.image.clone()
	}
	s.play("!abc")
	for name, backup := range backups {
		s.named(name).disk = newDisk(backup, 7)
	}
	s.play("+abc")
	s.expect(t, "a", "x", "before the backup of b")
}

// newStrangers returns a mesh whose nodes a and bc do not know of each other, and the function that lets them meet.
func newStrangers(t *testing.T) (s *sim, meet func()) {
	s = newSim(1, "abc", func(s *sim) {
		for _, n := range s.nodes {
			n.knows = func(other *simNode) bool { return (n.name == "a") == (other.name == "a") }
		}
	})
	t.Cleanup(s.close)
	s.runFor(settleTime)
	return s, func() {
		for _, n := range s.nodes {
			n.knows = nil
		}
		s.play("/")
	}
}

func TestAFoundingWithoutWritesGivesWay(t *testing.T) {
	for _, writer := range []string{"a", "b"} {
		s, meet := newStrangers(t)
		s.mustPut(t, writer, "x", "1")
		meet()
		for _, name := range []string{"a", "b", "c"} {
			s.expect(t, name, "x", "1")
		}
	}
}

func TestTwoFoundingsWithWritesRefuseKeys(t *testing.T) {
	for removed, survivor := range map[string]string{"xa": "b", "xbc": "a"} {
		s, meet := newStrangers(t)
		s.mustPut(t, "a", "x", "a")
		s.mustPut(t, "b", "x", "b")
		meet()
		for _, name := range []string{"a", "b", "c"} {
			if value, err := s.get(name, "x"); !errors.Is(err, protocol.ErrNoQuorum) {
				t.Errorf("%s reads %q, %v", name, value, err)
			}
		}
		s.do(s.named("c"), func(r *run) {
			if rivals := r.node.Examine(context.Background()).Rivals; len(rivals) != 2 {
				t.Errorf("the rivals are %v", rivals)
			}
		})

		s.play(removed)
		s.expect(t, survivor, "x", survivor)
	}
}

func TestTheMigrationWaitsForStationaryNodes(t *testing.T) {
	h := &history{initial: map[string]string{}}
	s := newSim(3, "abC", h.upgrade)
	defer s.close()
	s.play("!bc")
	if _, err := s.get("a", "x"); !errors.Is(err, ErrLegacy) {
		t.Errorf("a reads with %v", err)
	}
	if awaited := s.namesOf(s.named("a").run.node.Presume().Awaited); awaited != "b" {
		t.Errorf("a awaits %q", awaited)
	}

	s.play("+b +c")
	s.expect(t, "c", "x", h.initial["x"])
	for name, want := range map[string]bool{"a": true, "b": true, "c": false} {
		if got := s.named(name).run.voter.Standing().WasMigrated(); got != want {
			t.Errorf("the entries of %s count as merged: %t", name, got)
		}
	}
}

func TestExpiredEntriesGo(t *testing.T) {
	s := newMesh(t, "abc")
	s.mustPut(t, "a", "y", "")
	lock := protocol.EntryName{Space: protocol.SpaceLocks, Key: "/file"}
	s.do(s.named("a"), func(r *run) {
		_, _ = r.node.Change(context.Background(), lock, func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{}, nil })
	})
	for _, c := range []struct {
		wait time.Duration
		rows int
	}{{SweepEvery, 3}, {2 * SweepEvery, 2}, {forgetAfter, 1}} {
		s.runFor(c.wait)
		for _, n := range s.nodes {
			if len(n.disk.rowMap) != c.rows {
				t.Errorf("after another %s, %s has %d rows, want %d", c.wait, n.name, len(n.disk.rowMap), c.rows)
			}
		}
	}
	s.expect(t, "b", "x", "1")
}

// TestASleeperCannotSwapAnExpiredValue has a laptop fall asleep between its look and its store.
func TestASleeperCannotSwapAnExpiredValue(t *testing.T) {
	s := newMesh(t, "aB")
	r := s.named("b").run
	r.spawn(func() {
		_, _ = r.node.Change(context.Background(), nameOf("x"), func(current *protocol.Entry) (*protocol.Entry, error) {
			if valueOf(current) != "1" {
				return nil, errMismatch
			}
			r.Sleep(context.Background(), 4*SweepEvery)
			return &protocol.Entry{Value: []byte("2")}, nil
		})
	})
	s.runFor(time.Second)
	s.mustPut(t, "a", "x", "")
	s.runFor(5 * SweepEvery)
	s.expect(t, "a", "x", "")
}
