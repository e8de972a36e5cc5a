// Package meter records for how long a node's slots and GPUs have worked for each submitter, and adds that up over
// the mesh. Each node keeps its own record, apart from the jobs, so the figures outlast those. A node that may
// not return also sends its record to a few storing nodes, so that the figures outlast the node.
//
// Sums of receipts would miss pools and removed jobs. A replicated key would need constant writes, and a
// role that rented machines lack.
//
// All methods are safe for concurrent use.
package meter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// KeepFor is how long a node keeps its record.
	KeepFor = 400 * day
	day     = 24 * time.Hour
	// The record is saved after a hundredth of the time for which the process has worked, within these bounds.
	// A crash loses at most that.
	minSaveDelay, maxSaveDelay = time.Second, time.Minute
	saveFraction               = 100
)

// Amount is a use of slots and GPUs, in seconds.
type Amount struct {
	Submitter peer.ID `cbor:"1,keyasint"`
	CPU       float64 `cbor:"2,keyasint,omitempty"`
	GPU       float64 `cbor:"3,keyasint,omitempty"`
}

// page is the file of one day in UTC.
type page struct {
	Hours [24][]Amount `cbor:"1,keyasint"`
	Until time.Time    `cbor:"2,keyasint"` // the end of the last use
	// IsPartial means that the page has replaced a damaged one.
	IsPartial bool `cbor:"3,keyasint,omitempty"`
}

// add adds an amount to the one of the same submitter in a list.
func add(list []Amount, a Amount) []Amount {
	for i := range list {
		if list[i].Submitter == a.Submitter {
			list[i].CPU += a.CPU
			list[i].GPU += a.GPU
			return list
		}
	}
	return append(list, a)
}

// Meter is the record of one node.
type Meter struct {
	dir         string
	sync        bool
	log         *slog.Logger
	interrupted time.Time
	changed     chan struct{} // wakes Run
	uncopied    chan struct{} // wakes Reporter.Run
	saving      sync.Mutex    // keeps an older page from replacing a newer one

	mu      sync.Mutex
	pages   map[int64]*page // by the Unix time of their start; those that this process has changed lately
	unsaved map[int64]bool
	edits   uint64           // counts the changes in this process
	edited  map[int64]uint64 // the value of edits after each page's last change
	worked  time.Duration    // in this process, by the clock
	last    time.Time        // the end of the last use
}

// Open returns the record in a directory, which need not exist. With sync, what is saved survives a power loss.
func Open(dir string, sync bool, log *slog.Logger) *Meter {
	m := &Meter{
		dir: dir, sync: sync, log: log, changed: make(chan struct{}, 1), uncopied: make(chan struct{}, 1),
		pages: map[int64]*page{}, unsaved: map[int64]bool{}, edited: map[int64]uint64{},
	}
	if days := m.days(); len(days) > 0 {
		last, _ := m.read(days[len(days)-1]) // Since reports the error
		m.interrupted = last.Until
	}
	return m
}

// Interrupted returns the end of the last use that an earlier process has recorded.
func (m *Meter) Interrupted() time.Time { return m.interrupted }

// Add records that a submitter has held some slots and GPUs for a period. A sleep of the machine does not count.
func (m *Meter) Add(submitter peer.ID, slots, gpus float64, from, to time.Time) {
	left := to.Sub(from)
	if left <= 0 || slots+gpus == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !to.Equal(m.last) {
		m.worked += left
		m.last = to
	}

	for end := to.Round(0); left > 0; {
		hour := end.Add(-1).Truncate(time.Hour)
		part := min(left, end.Sub(hour))
		p, at := m.pageOf(hour.Truncate(day)), hour.UTC().Hour()
		p.Hours[at] = add(p.Hours[at], Amount{submitter, slots * part.Seconds(), gpus * part.Seconds()})
		p.Until = to
		m.unsaved[hour.Truncate(day).Unix()] = true
		m.edits++
		m.edited[hour.Truncate(day).Unix()] = m.edits
		end = hour
		left -= part
	}
	lifetime.Signal(m.changed)
	lifetime.Signal(m.uncopied)
}

// countEdits returns a number that grows with each change.
func (m *Meter) countEdits() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.edits
}

// editedAfter returns those of some days that have changed since countEdits returned a number.
func (m *Meter) editedAfter(edits uint64, days []time.Time) []time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(days, func(start time.Time) bool { return m.edited[start.Unix()] <= edits })
}

// pageOf returns the page of a day, to be changed. The caller holds mu.
func (m *Meter) pageOf(start time.Time) *page {
	p := m.pages[start.Unix()]
	if p != nil {
		return p
	}
	p, err := m.read(start)
	if err != nil {
		m.log.Warn("a day of this node's usage is lost", "error", err)
	}
	m.pages[start.Unix()] = p
	return p
}

func (m *Meter) path(start time.Time) string {
	return filepath.Join(m.dir, start.UTC().Format(time.DateOnly))
}

// read returns the stored page of a day. The page is empty if the file is missing or unreadable.
func (m *Meter) read(start time.Time) (*page, error) {
	b, err := os.ReadFile(m.path(start))
	if errors.Is(err, fs.ErrNotExist) {
		return &page{}, nil
	}
	var p page
	if err == nil {
		err = protocol.Decode(b, &p)
	}
	if err != nil {
		return &page{IsPartial: true}, fmt.Errorf("reading %s: %w", m.path(start), err)
	}
	return &p, nil
}

// days returns the starts of the days that have a file, in order.
func (m *Meter) days() (all []time.Time) {
	entries, _ := os.ReadDir(m.dir) // it may not exist yet
	for _, e := range entries {
		if start, err := time.Parse(time.DateOnly, e.Name()); err == nil {
			all = append(all, start)
		}
	}
	return all
}

// Since returns what each submitter has used since the start of an hour, and the days that are missing from that
// because their files are damaged.
func (m *Meter) Since(start time.Time) (amounts []Amount, damaged []time.Time) {
	m.saving.Lock() // no page leaves the memory meanwhile
	defer m.saving.Unlock()
	sums, counted := map[peer.ID]Amount{}, map[int64]bool{}
	count := func(d time.Time, p *page) {
		p.addTo(sums, start.Sub(d))
		counted[d.Unix()] = true
		if p.IsPartial && d.Add(day).After(start) {
			damaged = append(damaged, d)
		}
	}
	m.mu.Lock()
	for d, p := range m.pages {
		count(time.Unix(d, 0), p)
	}
	m.mu.Unlock()

	for _, d := range m.days() {
		if counted[d.Unix()] || !d.Add(day).After(start) {
			continue
		}
		p, _ := m.read(d) // it is partial then
		count(d, p)
	}
	return slices.Collect(maps.Values(sums)), damaged
}

// addTo adds the hours from some time of the day on to the sums by submitter.
func (p *page) addTo(sums map[peer.ID]Amount, from time.Duration) {
	for _, amounts := range p.Hours[min(max(0, int(from/time.Hour)), len(p.Hours)):] {
		for _, a := range amounts {
			sum := sums[a.Submitter]
			sums[a.Submitter] = Amount{a.Submitter, sum.CPU + a.CPU, sum.GPU + a.GPU}
		}
	}
}

// Run saves the record as it changes, until ctx is canceled. The caller must then call Save.
func (m *Meter) Run(ctx context.Context) {
	hasFailed := false
	for lifetime.Await(ctx, m.changed) && lifetime.Sleep(ctx, m.saveDelay()) {
		err := m.Save()
		if err != nil && !hasFailed {
			m.log.Warn("failed to save this node's usage", "error", err)
		}
		hasFailed = err != nil
	}
}

func (m *Meter) saveDelay() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return min(max(minSaveDelay, m.worked/saveFraction), maxSaveDelay)
}

// Save writes the pages that have changed, and deletes those that are older than KeepFor.
func (m *Meter) Save() (err error) {
	m.saving.Lock()
	defer m.saving.Unlock()
	for start, b := range m.takeUnsaved() {
		failure := m.write(time.Unix(start, 0), b)
		if failure != nil {
			m.mu.Lock()
			m.unsaved[start] = true
			m.mu.Unlock()
		}
		err = errors.Join(err, failure)
	}
	return err
}

// takeUnsaved encodes the pages that have changed. The others leave the memory, since their files are current.
func (m *Meter) takeUnsaved() map[int64][]byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	encoded := map[int64][]byte{}
	for start, p := range m.pages {
		if m.unsaved[start] {
			encoded[start] = protocol.Encode(p)
		} else {
			delete(m.pages, start)
		}
	}
	clear(m.unsaved)
	return encoded
}

func (m *Meter) write(start time.Time, b []byte) error {
	if _, err := os.Stat(m.path(start)); err != nil { // a new day has begun
		if err := os.MkdirAll(m.dir, 0o700); err != nil {
			return err
		}
		for _, old := range m.days() {
			if start.Sub(old) > KeepFor {
				_ = os.Remove(m.path(old)) // the next day tries again
			}
		}
	}
	return disk.ReplaceFile(m.path(start), b, m.sync)
}
