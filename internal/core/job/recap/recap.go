// Package recap reads what a job's first script was to run, which files it has returned, and which runs of the job
// were lost or repeated.
//
// All of that comes from other members, so the caller must escape every string, and must not trust a file. The package keeps no
// state, and is safe for concurrent use.
package recap

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

const (
	firstTask = "0/0"
	// maxCommand bounds the bytes of a command.
	maxCommand = 4 << 10
	// MaxFiles bounds the files of a Listing.
	MaxFiles = 2000
)

// Source is a node. The methods of node.Batch document the first two.
type Source interface {
	Commands(ctx context.Context, job protocol.CID) ([]api.CommandStatus, error)
	TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error
	Cat(ctx context.Context, id protocol.CID, w io.Writer) error
}

// Setup is what a script was to run.
type Setup struct {
	Command string `json:"command"`
	shellcmd.Provenance
}

// ReadSetup fails once the mesh no longer keeps the job's input.
func ReadSetup(ctx context.Context, from Source, job protocol.CID) (Setup, error) {
	in, stop := pipe(ctx, func(ctx context.Context, w io.Writer) error {
		return from.TaskInput(ctx, job, firstTask, w)
	})
	defer stop()
	command, err := shellcmd.Read(bufio.NewReader(in))
	if err != nil {
		return Setup{}, err
	}
	return Setup{Command: protocol.Cut(shellcmd.WithoutShims(command.Command), maxCommand), Provenance: command.Provenance}, nil
}

// Report has the output and the files of one run. The zero value stands for a script that has not ended.
type Report struct {
	ID        protocol.CID
	IsStopped bool // the script was stopped, so its files may be incomplete
}

// FindReport returns the report of a job's first script.
func FindReport(ctx context.Context, from Source, job protocol.CID) (Report, error) {
	commands, err := from.Commands(ctx, job)
	// The commands of a retry include those whose results it has kept.
	at := slices.IndexFunc(commands, func(c api.CommandStatus) bool { return c.Task == firstTask })
	if err != nil || at < 0 {
		return Report{}, err
	}
	c := commands[at]
	if c.Report.Defined() {
		return Report{ID: c.Report}, nil
	}
	return Report{ID: c.Stopped, IsStopped: c.Stopped.Defined()}, nil
}

// File is a regular file that a script has returned.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

// Listing has the files of a report, in its order.
type Listing struct {
	Files []File
	IsCut bool // the report is too long, and may have more files
	// Outcome is nil if the listing is cut, or the script has not ended.
	Outcome *shellcmd.Outcome
}

// errEnough ends the reading of a report.
var errEnough = errors.New("enough of the report was read")

// List lists the files in the first limit bytes of a report, which has no index. If open is not nil, it is called for
// each file, and may return a writer for its content. That content is complete unless the file is the last of a listing
// that is cut.
func (r Report) List(ctx context.Context, from Source, limit int64, open func(File) io.Writer) (Listing, error) {
	var l Listing
	if !r.ID.Defined() {
		return l, nil
	}
	in, stop := r.open(ctx, from)
	defer stop()
	limited := &io.LimitedReader{R: in, N: limit}
	var err error
	l.Outcome, err = eachFile(limited, func(f File) (io.Writer, error) {
		if len(l.Files) == MaxFiles {
			return nil, errEnough
		}
		l.Files = append(l.Files, f)
		if open == nil {
			return nil, nil
		}
		return open(f), nil
	})
	if errors.Is(err, errEnough) || err != nil && limited.N == 0 {
		l.IsCut = true
		return l, nil
	}
	return l, err
}

// Copy writes the file with an index in the listing to w. It fails with fs.ErrNotExist.
func (r Report) Copy(ctx context.Context, from Source, index int, w io.Writer) error {
	in, stop := r.open(ctx, from)
	defer stop()
	current := -1
	_, err := eachFile(in, func(File) (io.Writer, error) {
		switch current++; {
		case current < index:
			return nil, nil
		case current == index:
			return w, nil
		}
		return nil, errEnough
	})
	switch {
	case errors.Is(err, errEnough):
		return nil
	case err == nil && current < index:
		return fmt.Errorf("the job has returned no file %d: %w", index, fs.ErrNotExist)
	}
	return err
}

func (r Report) open(ctx context.Context, from Source) (content io.Reader, stop func()) {
	return pipe(ctx, func(ctx context.Context, w io.Writer) error { return from.Cat(ctx, r.ID, w) })
}

// eachFile calls open for the regular files of a report. A nil writer skips the file.
func eachFile(report io.Reader, open func(File) (io.Writer, error)) (*shellcmd.Outcome, error) {
	return shellcmd.ReadReport(bufio.NewReader(report), shellcmd.Sink{File: func(f shellcmd.File) (io.WriteCloser, error) {
		if !f.IsRegular() || f.Removed {
			return nil, nil
		}
		w, err := open(File{Name: f.Name, Size: f.Size})
		if w == nil {
			return nil, err
		}
		return unclosed{w}, nil
	}})
}

type unclosed struct{ io.Writer }

func (unclosed) Close() error { return nil }

// pipe returns a reader of what a function writes. Stop cancels the function, and waits for it.
func pipe(ctx context.Context, write func(context.Context, io.Writer) error) (r io.Reader, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	in, out := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = out.CloseWithError(write(ctx, out)) // always returns nil
	}()
	return in, func() {
		cancel()
		_ = in.Close() // likewise
		<-done
	}
}
