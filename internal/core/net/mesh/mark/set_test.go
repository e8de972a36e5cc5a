package mark

import (
	"log/slog"
	"os"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

func newKey(t testing.TB) (crypto.PrivKey, peer.ID) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return key, id
}

// members returns the configurations of n stationary members of one region.
func members(t testing.TB, n int) (all []Config) {
	_, mesh := newKey(t)
	for range n {
		key, id := newKey(t)
		all = append(all, Config{
			Dir: datadir.Dir(t.TempDir()), Key: key, Self: Mark{Mesh: mesh, Node: id, Region: "lab"},
			IsMember: func(peer.ID) bool { return true }, Changed: func(bool) {}, Logger: slog.New(slog.DiscardHandler),
		})
	}
	return all
}

func start(t testing.TB, cfg Config, portable bool) *Set {
	t.Helper()
	cfg.Self.Portable = portable
	s, err := Load(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tell(from, to *Set) bool { return to.Add(from.MissingFrom(to.Sums())) }

func TestNewestMarkWins(t *testing.T) {
	m := members(t, 2)
	id := m[0].Self.Node
	if sums := start(t, m[0], false).Sums(); len(sums) != 0 {
		t.Errorf("a stationary node has stated %d marks", len(sums))
	}
	first, second := start(t, m[0], true), start(t, m[0], false)
	for name, order := range map[string][]*Set{"in order": {first, second}, "reversed": {second, first}} {
		m[1].Dir = datadir.Dir(t.TempDir())
		other := start(t, m[1], false)
		tell(order[0], other)
		tell(order[1], other)
		if got := start(t, m[1], false).Of(id); got.Portable || got.Version != 2 {
			t.Errorf("%s: after a restart, the mark is %+v", name, got)
		}
	}
}

func TestLostFileIsCorrected(t *testing.T) {
	m := members(t, 2)
	other := start(t, m[1], false)
	tell(start(t, m[0], true), other)
	if err := os.WriteFile(m[0].Dir.Path(datadir.MarksFile), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	again, err := Load(m[0])
	if err == nil {
		t.Error("the damage was not reported")
	}

	tell(other, again)
	tell(again, other)
	if len(other.Portables())+len(again.Portables()) > 0 {
		t.Errorf("the old mark still holds: %+v", other.Of(m[0].Self.Node))
	}
}

func TestTwinsStopContradicting(t *testing.T) {
	cfg := members(t, 1)[0]
	a := start(t, cfg, true)
	cfg.Dir = datadir.Dir(t.TempDir())
	b := start(t, cfg, false)
	for range maxCorrections + 2 {
		tell(a, b)
		tell(b, a)
	}
	if tell(a, b) || tell(b, a) {
		t.Error("two nodes with one key still exchange marks")
	}
}

func TestRankingIsRepeatedWithinItsRegion(t *testing.T) {
	m := members(t, 3)
	m[2].Self.Region = "elsewhere"
	first, near, far := start(t, m[0], false), start(t, m[1], false), start(t, m[2], false)
	first.RankHolders()
	first.SetDrained(true)
	tell(first, near)
	tell(first, far)

	m[1].IsMember = func(id peer.ID) bool { return id != m[0].Self.Node }
	if !start(t, m[1], false).Of(m[1].Self.Node).RanksHolders {
		t.Error("the ranking ended with the removal of the member that began it")
	}
	if far.Of(m[2].Self.Node).RanksHolders {
		t.Error("the ranking spread to another region")
	}
	if got := start(t, m[0], false).Of(m[0].Self.Node); got.Drained || !got.RanksHolders {
		t.Errorf("after a restart, the mark is %+v", got)
	}
}

func TestInvalidMarksAreIgnored(t *testing.T) {
	m, stranger := members(t, 2), members(t, 1)[0]
	claim := m[0].Self
	claim.Portable = true
	forged, err := sign(claim, m[1].Key)
	if err != nil {
		t.Fatal(err)
	}
	s := start(t, m[1], false)
	if s.Add([]protocol.Signed{forged}) || tell(start(t, stranger, true), s) {
		t.Errorf("these nodes became portable: %v", s.Portables())
	}
}

func FuzzAdd(f *testing.F) {
	m := members(f, 2)
	valid := start(f, m[0], true).MissingFrom(nil)[0]
	f.Add(valid.Body, valid.Sig)
	f.Add(valid.Body[1:], valid.Sig)
	s := start(f, m[1], false)
	f.Fuzz(func(t *testing.T, body, sig []byte) {
		if s.Add([]protocol.Signed{{Body: body, Sig: sig}}) && !slices.Equal(body, valid.Body) {
			t.Errorf("accepted %x", body)
		}
	})
}
