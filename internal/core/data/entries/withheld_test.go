package entries

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func runRounds(t *testing.T, nodes ...*Entries) {
	for range 4 {
		for _, e := range nodes {
			e.antiEntropy.expiredAt = time.Time{}
			e.antiEntropy.round(t.Context())
		}
	}
}

func oldFile(e *Entries, name string) *protocol.Entry {
	entry := file(name, 1, e.cfg.ID)
	entry.Stamp.At = time.Now().Add(-200 * 24 * time.Hour).UnixMicro()
	return entry
}

// restoreOld lets a replica start from an old backup that has some files.
func restoreOld(t *testing.T, e *Entries, files ...*protocol.Entry) {
	store(t, e, files...)
	e.cfg.WithheldFile = filepath.Join(t.TempDir(), "withheld")
	must(t, e.local.withholdOldNames())
	var err error
	e.local.withheld, err = readWithheld(e.cfg.WithheldFile, e.local.coverage)
	must(t, err)
}

func wantNames(t *testing.T, nodes []*Entries, want int) {
	t.Helper()
	for i, e := range nodes {
		if e.Count() != want || !e.HoldsNamespace() {
			t.Errorf("replica %d has %d names, want %d; it is complete: %t", i, e.Count(), want, e.HoldsNamespace())
		}
		if _, err := os.Stat(e.cfg.WithheldFile); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("replica %d still has its withheld names: %v", i, err)
		}
	}
}

func TestOldBackupRevivesNoName(t *testing.T) {
	nodes, _ := newRegion(t, 3)
	store(t, nodes[0], oldFile(nodes[0], "/kept"))
	runRounds(t, nodes...) // which advances the horizon, as after the tombstone of /removed was dropped

	restored := nodes[2]
	must(t, restored.local.coverage.update(func(r *coverageRecord) { r.Horizon = 0 }))
	removed := oldFile(restored, "/removed")
	restoreOld(t, restored, removed)
	if entry, err := restored.Read(t.Context(), removed.EntryName); entry != nil || err != nil {
		t.Errorf("right after the start, the removed name has %+v, %v", entry, err)
	}
	runRounds(t, restored, nodes[0], nodes[1])
	wantNames(t, nodes, 1)
}

func TestOldBackupCountsOnceTheOthersAreRemoved(t *testing.T) {
	for name, members := range map[string]int{"alone": 1, "with a new member": 2} {
		t.Run(name, func(t *testing.T) {
			nodes, region := newRegion(t, 3)
			region.alive = region.storing[:members]
			restoreOld(t, nodes[0], oldFile(nodes[0], "/a"), oldFile(nodes[0], "/b"))
			runRounds(t, nodes[:members]...)
			if nodes[0].Count() > 0 {
				t.Error("the names have returned while a member is offline")
			}

			region.storing = region.alive
			runRounds(t, nodes[members-1], nodes[0])
			wantNames(t, nodes[:members], 2)
		})
	}
}

func TestRecentBackupWithholdsNothing(t *testing.T) {
	nodes, _ := newRegion(t, 2)
	restoreOld(t, nodes[0], oldFile(nodes[0], "/old"), file("/new", 1, nodes[0].cfg.ID))
	if nodes[0].Count() != 2 {
		t.Errorf("the replica has %d names", nodes[0].Count())
	}
}
