package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

func testEntry(by peer.ID) Entry {
	return Entry{Space: SpaceValues, Key: "a/b", Value: []byte("v"), Stamp: Stamp{At: 7, By: by}, Saw: []Stamp{{At: 6, By: by}}}
}

func TestEntriesRoundTrip(t *testing.T) {
	key, author := testKey(t, 1)
	want := testEntry(author)
	signed, err := SignEntry(&want, key)
	if err != nil {
		t.Fatal(err)
	}
	got, err := OpenEntry(signed)
	if err != nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("it decodes as %+v, %v", got, err)
	}
	eachFlip(signed.Body, func(at int, b []byte) {
		if got, err := OpenEntry(Signed{Body: b, Sig: signed.Sig}); !errors.Is(err, ErrEntry) || got != nil {
			t.Errorf("with byte %d of the body altered it opens to %+v, %v", at, got, err)
		}
	})
	eachFlip(signed.Sig, func(at int, b []byte) {
		if got, err := OpenEntry(Signed{Body: signed.Body, Sig: b}); !errors.Is(err, ErrEntry) || got != nil {
			t.Errorf("with byte %d of the signature altered it opens to %+v, %v", at, got, err)
		}
	})
	other, _ := testKey(t, 2)
	forged, err := SignEntry(&want, other)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := OpenEntry(forged); !errors.Is(err, ErrEntry) {
		t.Errorf("signed by another one it opens: %v", err)
	}
}

func TestMalformedEntriesAreRefused(t *testing.T) {
	key, author := testKey(t, 1)
	for name, change := range map[string]func(*Entry){
		"no key":            func(e *Entry) { e.Key = "" },
		"a long key":        func(e *Entry) { e.Key = strings.Repeat("k", MaxEntryKey+1) },
		"a large value":     func(e *Entry) { e.Value = make([]byte, MaxEntryValue+1) },
		"an unknown space":  func(e *Entry) { e.Space = "x" },
		"no stamp":          func(e *Entry) { e.Stamp.At = 0 },
		"nobody":            func(e *Entry) { e.Stamp.By = "" },
		"deleted, with one": func(e *Entry) { e.Deleted = true },
		"saw too much":      func(e *Entry) { e.Saw = make([]Stamp, MaxSaw+1) },
		"saw the future":    func(e *Entry) { e.Saw[0].At = e.Stamp.At + 1 },
	} {
		e := testEntry(author)
		change(&e)
		if _, err := SignEntry(&e, key); !errors.Is(err, ErrEntry) {
			t.Errorf("%s: it is signed: %v", name, err)
		}
		signed, err := sign(domainEntry, Encode(e), key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := OpenEntry(signed); !errors.Is(err, ErrEntry) {
			t.Errorf("%s: it opens: %v", name, err)
		}
	}
}

func TestEntryCausality(t *testing.T) {
	_, a := testKey(t, 1)
	_, b := testKey(t, 2)
	at := func(at int64, by peer.ID) *Entry {
		return &Entry{Space: SpaceValues, Key: "k", Stamp: Stamp{At: at, By: by}}
	}
	first, second, third, beside := at(1, a), at(2, b), at(3, a), at(4, b)
	second.After(first)
	third.After(second)
	beside.After(first)
	for _, e := range []*Entry{first, second, third} {
		if !third.Knows(e.Stamp) {
			t.Errorf("the third does not know %+v", e.Stamp)
		}
	}
	if third.Knows(beside.Stamp) || beside.Knows(third.Stamp) {
		t.Error("two that were written at the same time know each other")
	}
	if last, known := third.LastOf(b, first.Stamp); last != second.Stamp || !known {
		t.Errorf("the last of b before the third: %+v, %v", last, known)
	}
	e := at(1, a)
	for i := range 3 * MaxSaw {
		next := at(int64(2+i), peer.ID(fmt.Sprintf("\x00\x02%02d", i)))
		next.After(e)
		e = next
	}
	if len(e.Saw) != MaxSaw {
		t.Errorf("it remembers %d writers", len(e.Saw))
	}
	if _, known := e.LastOf(a, Stamp{At: 1, By: a}); known {
		t.Error("Knows is true for a dropped writer")
	}
}

// TestBuckets checks that the names in one directory share a bucket, as do the pins of one CID, and
// that other names do not.
func TestBuckets(t *testing.T) {
	in := func(space Space, key string) int { return EntryName{Space: space, Key: key}.Bucket() }
	if in(SpaceFiles, "/a/b") != in(SpaceFiles, "/a/c") || in(SpaceFiles, "/a/") != in(SpaceFiles, "/a/c") {
		t.Error("names in one folder are in different buckets")
	}
	if in(SpacePins, "cid/pin") != in(SpacePins, "cid/fs-x") {
		t.Error("pins of one CID are in different buckets")
	}
	seen := map[int]bool{}
	for i := range 10 * EntryBuckets {
		for _, space := range []Space{SpaceValues, SpaceFiles, SpacePins} {
			b := in(space, fmt.Sprintf("/%d/x", i))
			if b < 0 || b >= EntryBuckets {
				t.Fatalf("bucket %d", b)
			}
			seen[b] = true
		}
	}
	if len(seen) < EntryBuckets {
		t.Errorf("only %d buckets are used", len(seen))
	}
}

func TestReplaces(t *testing.T) {
	_, a := testKey(t, 1)
	e, f := testEntry(a), testEntry(a)
	f.Value = []byte("w")
	x, y := Encode(e), Encode(f)
	if e.Replaces(x, &e, x) {
		t.Error("an entry replaces itself")
	}
	if e.Replaces(x, &f, y) == f.Replaces(y, &e, x) {
		t.Error("exactly one of two entries with the same stamp must win")
	}
	f.Stamp.At++
	if e.Replaces(x, &f, y) || !f.Replaces(y, &e, x) || bytes.Equal(x, y) {
		t.Error("the higher stamp does not count")
	}
}
