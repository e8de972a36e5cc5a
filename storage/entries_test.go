package storage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// writer signs entries.
type writer struct {
	key crypto.PrivKey
	id  peer.ID
}

func newWriter(t testing.TB, seed uint64) *writer {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8(sha256.Sum256([]byte(fmt.Sprint(seed)))))
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return &writer{key, id}
}

func (w *writer) entry(t testing.TB, space protocol.Space, key, value string, at int64) (protocol.Signed, *protocol.Entry) {
	t.Helper()
	e := &protocol.Entry{EntryName: protocol.EntryName{Space: space, Key: key}, Value: []byte(value), Stamp: protocol.Stamp{At: at, By: w.id}}
	signed, err := protocol.SignEntry(e, w.key)
	if err != nil {
		t.Fatal(err)
	}
	return signed, e
}

func merge(t testing.TB, e *Entries, signed protocol.Signed) Merged {
	t.Helper()
	entry, err := protocol.OpenEntry(signed)
	if err != nil {
		t.Fatal(err)
	}
	m, err := e.Merge(signed, entry)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestEntriesJoin checks that the entries and checksums depend neither on the order of merges nor
// on reopening the store.
func TestEntriesJoin(t *testing.T) {
	a, b := newWriter(t, 1), newWriter(t, 2)
	var all []protocol.Signed
	for i := range 60 {
		w := []*writer{a, b}[i%2]
		s, _ := w.entry(t, protocol.SpaceValues, fmt.Sprintf("key %d", i%7), fmt.Sprint(i), int64(1+i/4))
		all = append(all, s)
	}
	var want []string
	var sums [protocol.EntryBuckets]protocol.Digest
	for round := range 5 {
		rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		dir := t.TempDir()
		s, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, signed := range all {
			merge(t, s.Entries(), signed)
		}
		if round%2 == 0 {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if s, err = Open(dir); err != nil {
				t.Fatal(err)
			}
		}
		got := listed(t, s.Entries(), "")
		var is [protocol.EntryBuckets]protocol.Digest
		for i := range is {
			is[i], _ = s.Entries().Sum(i)
		}
		if round == 0 {
			want, sums = got, is
		}
		if !slices.Equal(got, want) || is != sums || len(got) != 7 {
			t.Errorf("round %d: %q, want %q, sums equal: %v", round, got, want, is == sums)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func listed(t testing.TB, e *Entries, after string) []string {
	t.Helper()
	var out []string
	if err := e.List(protocol.SpaceValues, "", after, func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		out = append(out, e.Key+"="+string(e.Value))
		return true, nil
	}); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestMergeReturnsPreviousValue(t *testing.T) {
	s, w := open(t, t.TempDir()), newWriter(t, 1)
	first, _ := w.entry(t, protocol.SpaceValues, "k", "1", 1)
	second, _ := w.entry(t, protocol.SpaceValues, "k", "2", 2)
	if m := merge(t, s.Entries(), first); !m.Taken || m.Other != nil {
		t.Errorf("the first: %+v", m)
	}
	if m := merge(t, s.Entries(), second); !m.Taken || m.Other == nil || string(m.Other.Value) != "1" {
		t.Errorf("the second: %+v", m)
	}
	if m := merge(t, s.Entries(), first); m.Taken || m.Other == nil || string(m.Other.Value) != "2" {
		t.Errorf("the first again: %+v", m)
	}
	if m := merge(t, s.Entries(), second); m.Taken || m.Other == nil {
		t.Errorf("the second again: %+v", m)
	}
}

// TestListFolderReturnsDirectChildren checks that a listing omits the names in subdirectories and in
// other directories of the same bucket.
func TestListFolderReturnsDirectChildren(t *testing.T) {
	s, w := open(t, t.TempDir()), newWriter(t, 1)
	for i := range 300 { // some share a bucket with the listed directory
		signed, _ := w.entry(t, protocol.SpaceFiles, fmt.Sprintf("/a/%03d/x", i), "", 1)
		merge(t, s.Entries(), signed)
	}
	var want []string
	for i := range 20 {
		signed, e := w.entry(t, protocol.SpaceFiles, fmt.Sprintf("/a/%02d", i), "", 1)
		merge(t, s.Entries(), signed)
		want = append(want, e.Key)
	}
	var got []string
	after := ""
	for { // in pages
		n := 0
		page := protocol.List{Space: protocol.SpaceFiles, Prefix: "/a/", After: after, InFolder: true}
		if err := s.Entries().Scan(page, func(records protocol.Records) (bool, error) {
			after = records.Entry().Key
			got = append(got, after)
			n++
			return n < 7, nil
		}); err != nil {
			t.Fatal(err)
		}
		if n < 7 {
			break
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("in the folder: %q, want %q", got, want)
	}
}

func TestVersionsAndDrop(t *testing.T) {
	s, w := open(t, t.TempDir()), newWriter(t, 1)
	signed, e := w.entry(t, protocol.SpaceValues, "k", "1", 1)
	merge(t, s.Entries(), signed)
	versions := func() (out []protocol.Version) {
		if err := s.Entries().Versions(e.Bucket(), protocol.EntryName{}, func(v protocol.Version) (bool, error) {
			out = append(out, v)
			return true, nil
		}); err != nil {
			t.Fatal(err)
		}
		return out
	}
	v := versions()
	if len(v) != 1 || v[0].Name != e.EntryName || v[0].Stamp != e.Stamp || v[0].Sum != sha256.Sum256(signed.Body) {
		t.Fatalf("versions: %+v", v)
	}
	newer, _ := w.entry(t, protocol.SpaceValues, "k", "2", 2)
	merge(t, s.Entries(), newer)
	if err := s.Entries().Drop(v[0]); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Entries().Get(e.EntryName); err != nil {
		t.Errorf("a newer one was dropped: %v", err)
	}
	if err := s.Entries().Drop(versions()[0]); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Entries().Get(e.EntryName); !errors.Is(err, ErrNotFound) {
		t.Errorf("after the drop: %v", err)
	}
	if sum, n := s.Entries().Sum(e.Bucket()); n != 0 || sum != (protocol.Digest{}) {
		t.Errorf("an empty bucket sums to %x of %d", sum, n)
	}
}
