package task

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// inputFiles gives a built-in operation access to the individual files of the task's split.
type inputFiles struct {
	in *inputs
	// fault is the first read error. It takes precedence over the operation's own error, because
	// a lost input must not be reported as a failure of the program.
	fault atomic.Pointer[error]
}

// list returns the files that p reads, or nil if p reads neither the lines of a split directly nor
// its row groups.
func (f *inputFiles) list(ctx context.Context, p *protocol.Program) []ops.File {
	stage, split := f.in.stage, f.in.split
	isFirstStep := len(stage.Steps) > 0 && p == &stage.Steps[0]
	readsLinesOrRowGroups := split.Record == 0 || p.Func == ops.ParquetOp
	if !stage.IsSource() || !isFirstStep || !readsLinesOrRowGroups {
		return nil
	}
	files := make([]ops.File, len(split.Ranges))
	for i, r := range split.Ranges {
		files[i] = ops.File{
			Name: split.FileName(i), Offset: r.Offset, Length: r.Length, Size: r.Size,
			Raw: &rawFile{ctx: ctx, files: f, cid: r.File},
			Range: func(offset, length int64) io.ReadCloser {
				part := protocol.Range{File: r.File, Offset: offset, Length: length, Size: r.Size}
				return f.open(ctx, storage.Split{Ranges: []protocol.Range{part}, Record: protocol.WholeFiles})
			},
			Open:   func() io.ReadCloser { return f.open(ctx, split.Part(i)) },
			Head:   func(n int64) io.ReadCloser { return f.open(ctx, split.Head(i, n)) },
			Before: func() io.ReadCloser { return f.open(ctx, split.Before(i)) },
		}
	}
	return files
}

func (f *inputFiles) open(ctx context.Context, part storage.Split) io.ReadCloser {
	r := f.in.readSplit(ctx, part)
	return stream.WithCloser(stream.MapError(r.Read, func(err error) error { return f.failure(part.Ranges[0].File, err) }), r)
}

// failure converts an error from reading a file to a task failure, and records it.
func (f *inputFiles) failure(file protocol.CID, err error) error {
	err = f.in.get.Failure(file, err)
	f.fault.CompareAndSwap(nil, &err)
	return err
}

// rawFile reads an input file at any offset. It opens the file on the first read.
type rawFile struct {
	ctx   context.Context // stored because ReadAt takes no context
	files *inputFiles
	cid   protocol.CID
	file  *storage.File
}

func (r *rawFile) ReadAt(p []byte, offset int64) (n int, err error) {
	if r.file == nil {
		r.file, err = storage.NewFile(r.ctx, r.files.in.get, r.cid)
	}
	if err == nil {
		n, err = r.file.ReadAt(p, offset)
	}
	if err != nil && err != io.EOF { // io.EOF is never wrapped
		err = r.files.failure(r.cid, err)
	}
	return n, err
}

// exitedWithError reports whether a function returned an error, as opposed to exceeding a limit.
func exitedWithError(err error) bool {
	var failed *program.Error
	return errors.As(err, &failed) && failed.Kind == protocol.FailExit
}
