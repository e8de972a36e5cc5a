package protocol

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const fileWriter = peer.ID("\x00\x02ab")

// randomStates returns states that replicas reach by writing, deleting, changing attributes and
// joining.
func randomStates(rnd *rand.Rand) []FileState {
	states := []FileState{{}}
	for at := int64(1); at <= 12; at++ {
		s := states[rnd.IntN(len(states))]
		s.Versions = slices.Clone(s.Versions)
		switch n := len(s.Versions); rnd.IntN(5) {
		case 0, 1:
			s.Versions = s.Versions[:rnd.IntN(n+1)]
			s = s.With(FileVersion{Dot: Dot{Actor: rnd.Uint64(), At: at}, By: fileWriter})
		case 2:
			s.Versions = s.Versions[rnd.IntN(n+1):]
		case 3:
			if n > 0 {
				v := &s.Versions[rnd.IntN(n)]
				v.Mode, v.ModeAt, v.Demoted = rnd.Uint32(), at, v.Demoted || rnd.IntN(2) == 0
			}
		default:
			s = s.Join(states[rnd.IntN(len(states))])
		}
		states = append(states, s)
	}
	return states
}

func sameState(a, b FileState) bool {
	return slices.Equal(a.Versions, b.Versions) && slices.Equal(a.Seen, b.Seen)
}

func TestJoinIsALattice(t *testing.T) {
	for seed := range uint64(500) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		states := randomStates(rnd)
		a, b, c := states[rnd.IntN(len(states))], states[rnd.IntN(len(states))], states[rnd.IntN(len(states))]
		ab := a.Join(b)
		if !sameState(ab, b.Join(a)) || !sameState(ab.Join(c), a.Join(b.Join(c))) || !sameState(a.Join(a), a) {
			t.Fatalf("seed %d: Join breaks a law for\n%+v\n%+v\n%+v", seed, a, b, c)
		}
		if !ab.wellFormed() || !ab.Includes(a) || a.Includes(b) != sameState(ab, a) {
			t.Fatalf("seed %d: Includes disagrees with Join for\n%+v\n%+v", seed, a, b)
		}
	}
}

func fileRecord(at int64, s FileState) Record {
	e := &Entry{Space: SpaceFiles, Key: "/f", Stamp: Stamp{At: at, By: fileWriter}, File: &s, Deleted: len(s.Versions) == 0}
	return Record{Signed{Body: Encode(e)}, e}
}

// TestRecordsKeepEveryWrite merges records in random order. The result must be the join of all of
// them, whichever has the highest stamp.
func TestRecordsKeepEveryWrite(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		var all []Record
		var want FileState
		states := randomStates(rnd)
		for i, at := range rnd.Perm(len(states)) {
			all, want = append(all, fileRecord(int64(at+1), states[i])), want.Join(states[i])
		}
		var forward, shuffled Records
		for i, j := range rnd.Perm(len(all)) {
			forward, shuffled = forward.Merge(all[i]), shuffled.Merge(all[j])
		}
		if !forward.Equal(shuffled) || !sameState(forward.Entry().FileState(), want) {
			t.Fatalf("seed %d: the records give %+v, want %+v", seed, forward.Entry().FileState(), want)
		}
	}
}

func TestLostRoundsLeaveNoSibling(t *testing.T) {
	state := func(actor uint64) FileState {
		return FileState{}.With(FileVersion{Dot: Dot{Actor: actor, At: 1}, By: fileWriter})
	}
	for name, c := range map[string]struct {
		tentative bool
		epoch     uint64
		later     time.Duration
		want      int
	}{
		"same replicas":            {true, 7, time.Second, 1},
		"other replicas":           {true, 8, time.Second, 2},
		"long before":              {true, 7, time.Minute, 2},
		"carries another's writes": {false, 7, time.Second, 2},
	} {
		early, late := fileRecord(1, state(1)), fileRecord(1+c.later.Microseconds(), state(2))
		early.Entry.Tentative, early.Entry.Epoch, late.Entry.Epoch = c.tentative, c.epoch, 7
		if got := (Records{early}).Merge(late); len(got) != c.want {
			t.Errorf("%s: %d records, want %d", name, len(got), c.want)
		}
	}
}

func TestVersionVectorIsBounded(t *testing.T) {
	var s FileState
	var records Records
	for at := int64(1); at <= 2*MaxActors; at++ {
		s = FileState{Seen: s.Seen}.With(FileVersion{Dot: Dot{Actor: uint64(at * 7919 % 1021), At: at}, By: fileWriter})
		if records = records.Merge(fileRecord(at, s)); len(records) != 1 || len(s.Seen) > MaxActors {
			t.Fatalf("after %d writers there are %d records and %d actors", at, len(records), len(s.Seen))
		}
	}
}

func TestLegacyEntries(t *testing.T) {
	const other = peer.ID("\x00\x02cd")
	when := time.Date(2026, 1, 2, 3, 4, 5, 678901000, time.UTC)
	write := func(at int64, by peer.ID, after *Entry, size int64) *Entry {
		e := &Entry{Space: SpaceFiles, Key: "/f", Stamp: Stamp{At: at, By: by}, Deleted: size == 0}
		if e.After(after); size > 0 {
			e.Value = Encode(legacyFile{Kind: "file", Root: NewCID(CodecRaw, nil), Size: size, ModTime: when})
		}
		return e
	}
	first := write(1, fileWriter, nil, 1)
	edit := write(2, other, first, 2)
	for name, c := range map[string]struct {
		a, b *Entry
		want []int64
	}{
		"overwrite":           {first, edit, []int64{2}},
		"concurrent edits":    {edit, write(3, fileWriter, first, 3), []int64{3, 2}},
		"delete":              {first, write(3, other, first, 0), nil},
		"edit against delete": {edit, write(3, fileWriter, first, 0), []int64{2}},
	} {
		var sizes []int64
		for _, v := range c.a.FileState().Join(c.b.FileState()).Versions {
			if sizes = append(sizes, v.Size); !v.ModTime().Equal(when) {
				t.Errorf("%s: the time is %v, want %v", name, v.ModTime(), when)
			}
		}
		if !reflect.DeepEqual(sizes, c.want) {
			t.Errorf("%s: versions %v, want %v", name, sizes, c.want)
		}
	}
}

func FuzzFileState(f *testing.F) {
	for _, s := range randomStates(rand.New(rand.NewPCG(1, 1))) {
		f.Add(fileRecord(1, s).Signed.Body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		e, err := ReadEntry(Signed{Body: body})
		if err != nil {
			return
		}
		if s := e.FileState(); !s.wellFormed() || !sameState(s.Join(s), s) || !s.Includes(s) {
			t.Errorf("an accepted entry has the malformed state %+v", s)
		}
	})
}
