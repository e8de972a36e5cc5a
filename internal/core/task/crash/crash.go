// Package crash tells a restarted node whether its process had crashed, and what it was running then.
//
// Only the node itself can know that. To others, a crash looks like a closed laptop or a power cut, so
// counting lost nodes against a task would fail healthy jobs.
//
// The evidence is two files in the node's directory: the Go runtime's report of a fatal error, and a table of the
// work in the process. A clean stop leaves neither. After os.Exit, a kill or a power cut there is only the table, which
// counts against the functions of the host program alone.
//
// The runtime writes to only one file, so the nodes of a process share both files through hard links. All functions
// are safe for concurrent use.
package crash

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// The files in a node's directory for crashes.
const (
	outputFile = "output"
	tableFile  = "running"
	// ReportFile keeps the runtime's report of the latest crash.
	ReportFile = "last.txt"
)

// Run is a piece of work in the process. The zero value stands for work that belongs to no job.
type Run struct {
	Node   peer.ID         `cbor:"1,keyasint,omitempty"`
	Job    protocol.CID    `cbor:"2,keyasint,omitzero"`
	Task   protocol.Key    `cbor:"3,keyasint"`
	Inputs protocol.Digest `cbor:"4,keyasint"`
	IsFunc bool            `cbor:"5,keyasint,omitempty"` // it calls a function of the host program
}

// Evidence describes a crash.
type Evidence struct {
	Runs  []Run // the node's own tasks
	Crash protocol.Crash
}

// Collect returns the evidence in a node's directory for crashes, or nil if its last process did not crash. It
// removes the evidence, so that no crash counts twice, and keeps the report as ReportFile.
func Collect(dir string, node peer.ID) (*Evidence, error) {
	report, reportErr := os.ReadFile(filepath.Join(dir, outputFile))
	rows, tableErr := os.ReadFile(filepath.Join(dir, tableFile))
	if err := errors.Join(ignoreMissing(reportErr), ignoreMissing(tableErr), remove(dir)); err != nil {
		return nil, fmt.Errorf("reading the evidence of a crash: %w", err)
	}
	wasStopped := bytes.HasPrefix(report, []byte("SIGQUIT")) // a user has asked for the stacks
	if wasStopped {
		return nil, nil
	}
	if len(report) == 0 {
		return unexplained(decodeRows(rows), node), nil
	}

	_ = os.WriteFile(filepath.Join(dir, ReportFile), report, 0o600) // the crash counts on a full disk too
	e := &Evidence{Crash: protocol.CrashAlone}
	all := decodeRows(rows)
	for _, r := range all {
		if r.Job != all[0].Job || r.Task != all[0].Task {
			e.Crash = protocol.CrashShared
		}
		if r.Node == node {
			e.Runs = append(e.Runs, r)
		}
	}
	return e, nil
}

// unexplained returns the evidence of a process that has ended without a report, or nil.
func unexplained(all []Run, node peer.ID) *Evidence {
	own := slices.DeleteFunc(all, func(r Run) bool { return r.Node != node || !r.IsFunc })
	if len(own) == 0 {
		return nil
	}
	return &Evidence{Runs: own, Crash: protocol.CrashUnexplained}
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// remove unlinks the shared files, which other nodes may still need.
func remove(dir string) error {
	return errors.Join(ignoreMissing(os.Remove(filepath.Join(dir, outputFile))), ignoreMissing(os.Remove(filepath.Join(dir, tableFile))))
}

// process holds the watches of this process, because the runtime's setting belongs to the process too.
var process struct {
	sync.Mutex
	watches []*Watch
}

// Watch records the evidence for one node. A nil Watch records nothing.
type Watch struct {
	dir   string
	table *table
}

// Open starts to record evidence in a directory, after Collect has emptied it. The first Watch of a process replaces
// the file of any earlier call of debug.SetCrashOutput. Further ones must be on the same file system.
func Open(dir string) (*Watch, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return nil, err
	}

	process.Lock()
	defer process.Unlock()
	w := &Watch{dir: dir}
	if len(process.watches) == 0 {
		err = w.create()
	} else {
		err = w.share(process.watches[0])
	}
	if err != nil {
		return nil, errors.Join(err, remove(dir))
	}
	process.watches = append(process.watches, w)
	return w, nil
}

func (w *Watch) create() error {
	const flags = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	output, err := os.OpenFile(filepath.Join(w.dir, outputFile), flags, 0o600)
	if err != nil {
		return err
	}
	defer output.Close() // the runtime keeps a duplicate
	if err := debug.SetCrashOutput(output, debug.CrashOptions{}); err != nil {
		return err
	}

	rows, err := os.OpenFile(filepath.Join(w.dir, tableFile), flags, 0o600)
	w.table = &table{file: rows}
	return err
}

func (w *Watch) share(other *Watch) error {
	w.table = other.table
	for _, name := range []string{outputFile, tableFile} {
		if err := os.Link(filepath.Join(other.dir, name), filepath.Join(w.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// Begin records a run until the caller calls end.
func (w *Watch) Begin(r Run) (end func()) {
	if w == nil {
		return func() {}
	}
	return w.table.add(r)
}

// Close removes the node's evidence. It leaves the runtime's setting, which the host program may have changed since.
func (w *Watch) Close() error {
	process.Lock()
	defer process.Unlock()
	at := slices.Index(process.watches, w)
	if at < 0 {
		return nil
	}

	process.watches = slices.Delete(process.watches, at, at+1)
	if len(process.watches) > 0 {
		return remove(w.dir)
	}
	return errors.Join(w.table.file.Close(), remove(w.dir))
}
