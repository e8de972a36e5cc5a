package dial

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

func newBook(self peer.ID, b []byte) *Book {
	k, _ := readBook(self, b)
	return k
}

func TestBookForgetsTheOldest(t *testing.T) {
	_, self := meshtest.NewKey(t)
	k := newBook(self, []byte("damaged"))
	now := time.Unix(1_000_000, 0)
	addr := []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.1/tcp/1")}
	var ids []peer.ID
	for i := range MaxBook + 1 {
		_, p := meshtest.NewKey(t)
		ids = append(ids, p)
		k.Add(p, addr, now.Add(time.Duration(i)*time.Second))
	}
	if n := len(k.Peers()); n != MaxBook || k.Addrs(ids[0]) != nil {
		t.Errorf("%d peers, the oldest at %v", n, k.Addrs(ids[0]))
	}
	dir := datadir.Dir(t.TempDir())
	if err := k.Save(dir, false); err != nil {
		t.Fatal(err)
	}
	b, err := dir.Read(datadir.BookFile)
	if err != nil {
		t.Fatal(err)
	}
	if again := newBook(self, b); len(again.Peers()) != MaxBook || len(again.Addrs(ids[1])) != 1 {
		t.Errorf("%d peers read back", len(again.Peers()))
	}
}

// TestBookWithoutRegions reads a book from before regions existed. A node that lost it could not
// find its mesh.
func TestBookWithoutRegions(t *testing.T) {
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	addr := ma.StringCast("/ip4/10.0.0.1/tcp/1")
	k, intact := readBook(self, protocol.Encode([]any{[]any{p, [][]byte{addr.Bytes()}, int64(1_000_000)}}))
	if addrs := k.Addrs(p); !intact || len(addrs) != 1 || !addrs[0].Equal(addr) || k.Region(p) != "" {
		t.Errorf("read as %v in %q, intact: %v", addrs, k.Region(p), intact)
	}
}

// TestLastSeenIsBounded checks that the most recent records are kept, and that a damaged file is
// not fatal.
func TestLastSeenIsBounded(t *testing.T) {
	h := datadir.Dir(t.TempDir())
	m, err := LoadLastSeen(h)
	if err != nil {
		t.Fatal(err)
	}
	for i := range MaxBook + 10 {
		_, id := meshtest.NewKey(t)
		m.update([]sighting{{Peer: id, Name: "n", Seen: int64(i)}})
	}
	if err := m.Save(h, time.Now(), false); err != nil {
		t.Fatal(err)
	}
	again, err := LoadLastSeen(h)
	if all := again.All(); err != nil || len(all) != MaxBook || all[0].Seen != MaxBook+9 || all[MaxBook-1].Seen != 10 {
		t.Errorf("%d are kept: %v", len(all), err)
	}
	if err := os.WriteFile(filepath.Join(string(h), datadir.LastSeenFile), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	file := new(datadir.FileError)
	if again, err = LoadLastSeen(h); !errors.As(err, &file) || file.Stops || len(again.All()) != 0 {
		t.Errorf("damaged: %v", err)
	}
}

func FuzzReadBook(f *testing.F) {
	f.Add(protocol.Encode([]bookEntry{{Peer: meshtest.NewID(f), Addrs: [][]byte{{4, 127, 0, 0, 1, 6, 0, 1}}, Seen: 1}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		for p, entry := range newBook("", b).entries {
			if p != entry.Peer || len(entry.Addrs) > link.MaxAddrs {
				t.Fatalf("the book holds %+v for %s", entry, p)
			}
		}
	})
}

func TestBookKeepsGivenAddresses(t *testing.T) {
	self, p, now := meshtest.NewID(t), meshtest.NewID(t), time.Now()
	tunnel, home, office := ma.StringCast("/ip4/127.0.0.1/tcp/1"), ma.StringCast("/ip4/10.0.0.1/tcp/1"), ma.StringCast("/ip4/10.0.0.2/tcp/1")
	k := newBook(self, nil)
	k.AddGiven(p, []ma.Multiaddr{tunnel, home}, now)
	k.Add(p, []ma.Multiaddr{home, tunnel}, now)
	if withdrawn := k.Add(p, []ma.Multiaddr{office}, now); len(withdrawn) != 2 {
		t.Errorf("withdrawn: %v", withdrawn)
	}
	dir := datadir.Dir(t.TempDir())
	if err := k.Save(dir, false); err != nil {
		t.Fatal(err)
	}
	again, err := LoadBook(dir, self)
	if got := again.Addrs(p); err != nil || !slices.EqualFunc(got, []ma.Multiaddr{office, tunnel}, ma.Multiaddr.Equal) {
		t.Errorf("read back as %v: %v", got, err)
	}
}
