package meter

import (
	"log/slog"
	"math"
	"os"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// ada is a peer ID whose multihash holds its own three bytes.
const ada = peer.ID("\x00\x03ada")

var midnight = time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)

func open(dir string) *Meter { return Open(dir, false, slog.New(slog.DiscardHandler)) }

func save(t *testing.T, m *Meter) {
	t.Helper()
	if err := m.Save(); err != nil {
		t.Fatal(err)
	}
}

func wantHours(t *testing.T, m *Meter, since time.Time, cpu, gpu float64) {
	t.Helper()
	amounts, damaged := m.Since(since)
	var sum Amount
	for _, a := range amounts {
		sum.CPU += a.CPU / 3600
		sum.GPU += a.GPU / 3600
	}
	if len(damaged) > 0 || math.Abs(sum.CPU-cpu) > 1e-9 || math.Abs(sum.GPU-gpu) > 1e-9 {
		t.Errorf("since %s: got %v and %v hours (%v), want %v and %v", since, sum.CPU, sum.GPU, damaged, cpu, gpu)
	}
}

func TestUseIsDividedAmongHoursAndKept(t *testing.T) {
	dir := t.TempDir() + "/usage"
	m := open(dir)
	m.Add(ada, 2, 0.5, midnight.Add(-90*time.Minute), midnight.Add(30*time.Minute))
	for range 3 { // in memory, saved, and evicted
		wantHours(t, m, midnight.Add(-day), 4, 1)
		wantHours(t, m, midnight.Add(-time.Hour), 3, 0.75)
		wantHours(t, m, midnight, 1, 0.25)
		wantHours(t, m, midnight.Add(time.Hour), 0, 0)
		save(t, m)
	}

	m = open(dir)
	if !m.Interrupted().Equal(midnight.Add(30 * time.Minute)) {
		t.Errorf("the last use ended at %s", m.Interrupted())
	}
	m.Add(ada, 1, 0, midnight.Add(30*time.Minute), midnight.Add(time.Hour))
	wantHours(t, m, midnight, 1.5, 0.25)

	late := midnight.Add(KeepFor)
	m.Add(ada, 1, 0, late, late.Add(time.Hour))
	save(t, m)
	wantHours(t, open(dir), midnight.Add(-day), 2.5, 0.25)
}

func TestFailuresAreNotSilent(t *testing.T) {
	dir := t.TempDir() + "/usage"
	m := open(dir)
	m.Add(ada, 1, 0, midnight, midnight.Add(time.Hour))
	if err := os.WriteFile(dir, nil, 0o600); err != nil || m.Save() == nil {
		t.Fatalf("saving into a file succeeds (%v)", err)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	save(t, m)
	wantHours(t, open(dir), midnight, 1, 0)

	if err := os.WriteFile(m.path(midnight), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, damaged := open(dir).Since(midnight); len(damaged) != 1 {
		t.Error("a damaged day counts as an idle one")
	}
	m = open(dir)
	m.Add(ada, 1, 0, midnight, midnight.Add(time.Hour))
	save(t, m)
	if _, damaged := open(dir).Since(midnight); len(damaged) != 1 {
		t.Error("new work hides the damage")
	}
}
