//go:build e2e

package storage

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/wallog"
)

var outages = flag.Int("outages", 8, "how many stores TestPowerCuts has lose their power, three times each")

// TestPowerCuts simulates power failures at random moments, in which any subset of the unsynced
// data survives. The store must then open, have everything that it acknowledged more than a second
// earlier, and never report a missing block as present.
func TestPowerCuts(t *testing.T) {
	t.Parallel()
	repaired, kept, torn := 0, 0, 0
	for seed := range uint64(*outages) {
		home := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			o := &outage{
				t: t, home: home, rnd: rand.New(rand.NewPCG(seed, 0)), disk: vfs.NewCrashableMem(),
				writer: newWriter(t, seed), acked: map[int]time.Time{}, safe: map[string]bool{},
			}
			o.start()
			for range 3 {
				o.work()
				o.cut()
				o.check()
			}
			ok(t, o.store.Close())
			repaired, kept, torn = repaired+o.repaired, kept+len(o.acked), torn+o.torn
		})
		if t.Failed() {
			t.Fatalf("go test -tags e2e ./storage -run TestPowerCuts -outages %d: the last of them", seed+1)
		}
	}
	t.Logf("%d DAGs kept; %d logs were repaired, and %d files of blocks damaged", kept, repaired, torn)
	if *outages >= 8 && (torn == 0 || kept < *outages) || *outages >= 50 && repaired == 0 {
		t.Error("these cuts did little harm: this tests nothing")
	}
}

// outage is a store with its database on an in-memory disk and its blocks in a directory. Both lose
// unsynced data.
type outage struct {
	t      *testing.T
	home   string
	rnd    *rand.Rand
	disk   *vfs.MemFS
	store  *Store
	starts int
	writer *writer

	next  int
	acked map[int]time.Time // when each DAG was fully acknowledged
	at    time.Time         // time of the last power failure

	mu   sync.Mutex
	safe map[string]bool // block files that have been synced

	repaired, torn int
}

func (o *outage) dir() string { return filepath.Join(o.home, fmt.Sprint(o.starts)) }

func (o *outage) start() {
	o.t.Helper()
	var err error
	o.store, err = openOn(o.disk, Config{Dir: o.dir()})
	ok(o.t, err)
	o.repaired += len(o.store.Mended())
	for at := filepath.Join(o.dir(), "meta"); at != "/"; { // the parent directories predate the store
		at = filepath.Dir(at)
		ok(o.t, wallog.SyncDir(o.disk, at))
	}
	unsynced := o.store.raw.unsynced
	flush := unsynced.Flush
	unsynced.Flush = func(path string) error {
		o.mu.Lock()
		defer o.mu.Unlock()
		if _, err := os.Stat(path); err == nil {
			o.safe[filepath.Base(path)] = true
		}
		return flush(path)
	}
}

// work stores DAGs for a while, each with a lease, a metadata value and an entry.
func (o *outage) work() {
	o.t.Helper()
	for end := time.Now().Add(time.Duration(o.rnd.Int64N(int64(4 * time.Second)))); time.Now().Before(end); o.next++ {
		name, blocks := crashDAG(o.next)
		for _, b := range blocks {
			ok(o.t, o.store.Put(o.t.Context(), b.name, b.data))
		}
		root := blocks[len(blocks)-1].name
		ok(o.t, o.store.Lease(name, []protocol.CID{root}, nil, time.Now().Add(time.Hour)))
		whole, err := o.store.Complete(o.t.Context(), root)
		ok(o.t, err)
		equal(o.t, "whole", whole, true)
		ok(o.t, o.store.PutMeta(name, dagtest.Noise(uint64(o.next), 3000)))
		signed, _ := o.writer.entry(o.t, protocol.SpacePins, name, "pinned", int64(1+o.next))
		merge(o.t, o.store.Entries(), signed)
		o.acked[o.next] = time.Now()
		time.Sleep(time.Duration(o.rnd.Int64N(int64(100 * time.Millisecond))))
	}
}

// cut simulates a power failure now and restarts the store on the surviving data.
func (o *outage) cut() {
	o.t.Helper()
	last, from := o.store, o.dir()
	o.disk = o.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 50, 90, 100}[o.rnd.IntN(4)], RNG: o.rnd})
	o.at = time.Now()
	o.starts++
	to := o.dir()
	o.mu.Lock()
	safe := maps.Clone(o.safe)
	o.mu.Unlock()
	ok(o.t, filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		there := filepath.Join(to, path[len(from):])
		if d.IsDir() {
			return os.MkdirAll(there, 0o700)
		}
		switch {
		case filepath.Ext(path) != ".data":
			return copyWithTime(path, there)
		case safe[filepath.Base(path)]:
			return os.Link(path, there)
		}
		return o.harm(path, there)
	}))
	ok(o.t, moveIn(o.disk, from, to))
	o.start()
	last.raw.unsynced.Flush = func(string) error { return nil } // it has no power
	ok(o.t, last.Close())
}

// copyWithTime copies a small file.
func copyWithTime(path, to string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(to, data, 0o600), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

// moveIn renames a directory on the in-memory disk.
func moveIn(disk vfs.FS, from, to string) error {
	if err := disk.MkdirAll(to, 0o700); err != nil {
		return err
	}
	names, err := disk.List(from)
	for _, name := range names {
		err = errors.Join(err, disk.Rename(filepath.Join(from, name), filepath.Join(to, name)))
	}
	return errors.Join(err, wallog.SyncDir(disk, to))
}

// harm copies an unsynced file as a power failure may leave it: intact, missing, or of the right
// length with some bytes lost.
func (o *outage) harm(path, to string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	o.torn++
	switch o.rnd.IntN(5) {
	case 0:
		o.torn--
		return os.Link(path, to)
	case 1:
		return nil
	case 2:
		data = nil
	case 3:
		data = data[:o.rnd.IntN(len(data))]
	default:
		clear(data[o.rnd.IntN(len(data)):])
	}
	return os.WriteFile(to, data, 0o600)
}

func (o *outage) check() {
	o.t.Helper()
	checkStore(o.t, o.store)
	leased := leases(o.t, o.store)
	for i := range o.next {
		name, blocks := crashDAG(i)
		root := blocks[len(blocks)-1].name
		whole, err := o.store.Complete(o.t.Context(), root)
		ok(o.t, err)
		missing := slices.IndexFunc(blocks, func(b crashBlock) bool {
			data, err := o.store.Get(o.t.Context(), b.name)
			return err != nil || !bytes.Equal(data, b.data)
		})
		if whole && missing >= 0 {
			o.t.Errorf("DAG %d is reported complete but lacks block %d", i, missing)
		}
		at, acked := o.acked[i]
		if !acked || o.at.Sub(at) <= flushAfter {
			delete(o.acked, i) // part of it may be lost
			continue
		}
		_, fact := o.store.GetMeta(name)
		_, _, entry := o.store.Entries().Get(protocol.EntryName{Space: protocol.SpacePins, Key: name})
		if _, held := leased[name]; !held || !whole || fact != nil || entry != nil {
			o.t.Errorf("DAG %d was kept %v before the cut: leased %v, whole %v, its fact %v, its entry %v", i, o.at.Sub(at), held, whole, fact, entry)
		}
	}
	checkStore(o.t, o.store)
	if o.t.Failed() {
		o.t.FailNow()
	}
}
