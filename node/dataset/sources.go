package dataset

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/stabletext"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Text returns the lines of a file, or of all files under a directory in path order. Path is a path
// or pattern on the submitting node, a path or pattern in the shared tree (mesh:/PATH), or a CID.
//
// Lines exclude their LF or CRLF. Byte-order marks are dropped, and UTF-16 is converted to UTF-8.
// As in Spark, directories and wildcards skip names that begin with a dot or an underscore. The
// number of partitions depends only on the input and on [Split].
func Text(f *Flow, path string, opts ...Option) Set[string] {
	o := sourceOf(f, "Text", optionsOf(opts), input{paths: []string{path}, text: true})
	return setOf(o, func(r *run, emit func(string) error) error { return lines(r, r.stream(0), emit) })
}

// lineBlock is the approximate size of a block of lines that share memory. A retained line keeps
// only its block alive.
const lineBlock = 4 << 10

// lines passes the lines of in to emit. Adjacent lines share one string, which saves allocations.
func lines(r *run, in io.Reader, emit func(string) error) error {
	buffered := bufio.NewReaderSize(in, 64<<10)
	var block []byte
	flush := func() error {
		text := string(block)
		block = block[:0]
		for begin := 0; begin < len(text); {
			end := begin + strings.IndexByte(text[begin:], '\n')
			if err := emit(text[begin:end]); err != nil {
				return err
			}
			begin = end + 1
		}
		return r.ctx.Err()
	}
	for {
		piece, err := buffered.ReadSlice('\n')
		if len(block)+len(piece) > record.Max {
			return record.ErrTooLong
		}
		block = append(block, piece...)
		switch {
		case err == bufio.ErrBufferFull: // the line continues; readers return this error unwrapped
			continue
		case err != nil && err != io.EOF:
			return err
		case err == io.EOF && len(block) > 0 && block[len(block)-1] != '\n':
			block = append(block, '\n')
		}
		if len(block) >= lineBlock || err == io.EOF {
			if failed := flush(); failed != nil {
				return failed
			}
		}
		if err == io.EOF {
			return nil
		}
	}
}

// Records returns the fixed-size records of a file, or of all files under a directory. Path has the
// same forms as for [Text].
func Records(f *Flow, path string, size int, opts ...Option) Set[[]byte] {
	o := sourceOf(f, "Records", optionsOf(opts), input{paths: []string{path}, record: int64(size)})
	if size < 1 || size > record.Max/2 {
		f.fail("%s: the record size must be 1 to %d bytes, not %d", o, record.Max/2, size)
	}
	return setOf(o, func(r *run, emit func([]byte) error) error {
		buffered := bufio.NewReaderSize(r.stream(0), 64<<10)
		for {
			one := make([]byte, size)
			if _, err := io.ReadFull(buffered, one); err == io.EOF { // ReadFull returns io.EOF unwrapped
				return nil
			} else if err != nil {
				return fmt.Errorf("%s: reading a record of %d bytes: %w", o, size, err)
			}
			if err := r.tick(); err != nil {
				return err
			}
			if err := emit(one); err != nil {
				return err
			}
		}
	})
}

// Files returns the content of a file, or of each file under a directory in path order. Each file
// is held in memory and forms its own partition. Empty files are omitted. Path has the same forms
// as for [Text].
func Files(f *Flow, path string, opts ...Option) Set[[]byte] {
	o := sourceOf(f, "Files", optionsOf(opts), input{paths: []string{path}, record: protocol.WholeFiles, split: 1})
	return setOf(o, func(r *run, emit func([]byte) error) error {
		content, err := io.ReadAll(r.stream(0))
		if err != nil || len(content) == 0 { // an input without files has one empty split
			return err
		}
		return emit(content)
	})
}

// Generate calls make for each partition, numbered from 0, and returns everything that it emits.
func Generate[T any](f *Flow, partitions int, make func(partition int, emit func(T)), opts ...Option) Set[T] {
	o := generated(f, "Generate", partitions, optionsOf(opts))
	return setOf(o, func(r *run, emit func(T) error) error {
		e := &emitter[T]{r: r, op: o, emit: func(v T) error {
			if err := r.tick(); err != nil {
				return err
			}
			return emit(v)
		}}
		r.at = o
		make(r.inv.Index, e.send)
		return e.err
	})
}

// Of returns a set of the given values. It has one partition unless [Partitions] sets more.
func Of[T any](f *Flow, values []T, opts ...Option) Set[T] {
	opt := optionsOf(opts)
	n := max(1, opt.partitions)
	o := generated(f, "Of", n, opt)
	return setOf(o, func(r *run, emit func(T) error) error {
		i := r.inv.Index
		return emitAll(values[len(values)*i/n:len(values)*(i+1)/n], emit)
	})
}

// From returns the elements of an earlier result, with the same partitions. They are read in place,
// so the earlier job must not have expired.
func From[T any](f *Flow, h Handle[T], opts ...Option) Set[T] {
	in := input{record: protocol.WholeFiles, split: 1}
	job, err := protocol.ParseCID(h.Job)
	in.job = job
	o := sourceOf(f, "From", optionsOf(opts), in)
	o.parts, o.hashed = h.Partitions, h.Hashed
	if err != nil || h.Partitions < 1 || h.Partitions > protocol.MaxInputs {
		f.fail("%s: invalid handle for job %q with %d partitions; there must be 1 to %d", o, h.Job, h.Partitions, protocol.MaxInputs)
	}
	return setOf(o, func(r *run, emit func(T) error) error {
		records, err := recordsOf[T]()
		if err != nil {
			return err
		}
		reader := record.NewReader(record.Pairs, r.stream(0))
		if err := checkHeader(reader, headerOf(o)); err != nil {
			return fmt.Errorf("%s: %w", o, err)
		}
		return decodeEach(r, reader, records, emit)
	})
}

// headerMark is the order of the header record that starts each part of a result. The header keeps
// the part from being empty, and names its element type.
const headerMark = "meshnode dataset 1"

func headerOf(o *op) record.Record {
	return record.Record{Order: []byte(headerMark), Value: []byte(stabletext.TypeName(o.elem))}
}

func checkHeader(in *record.Reader, want record.Record) error {
	got, err := in.Next()
	switch {
	case err != nil:
		return fmt.Errorf("the input is not part of a result: %w", err)
	case string(got.Order) != headerMark:
		return fmt.Errorf("the input is not part of a result of this version")
	case !bytes.Equal(got.Value, want.Value):
		return fmt.Errorf("the result has elements of type %s, not %s", got.Value, want.Value)
	}
	return nil
}

func sourceOf(f *Flow, name string, opt options, in input) *op {
	o := f.opOf(name, source, opt)
	in.split = cmp.Or(in.split, opt.split)
	o.input = &in
	return o
}

func generated(f *Flow, name string, tasks int, opt options) *op {
	o := sourceOf(f, name, opt, input{tasks: tasks})
	o.parts = tasks
	if tasks < 1 || tasks > protocol.MaxTasks {
		f.fail("%s: %d partitions, but there must be 1 to %d", o, tasks, protocol.MaxTasks)
		o.parts, o.input.tasks = 1, 1
	}
	return o
}

// expand replaces patterns of local files with their matches. An existing file takes precedence
// over a pattern, and the node expands patterns of the shared tree. As in Spark, a wildcard does not
// match a leading dot or underscore.
func (in *input) expand() ([]string, error) {
	var all []string
	for _, pattern := range in.paths {
		if _, err := os.Lstat(pattern); err == nil || strings.HasPrefix(pattern, node.TreePrefix) || !strings.ContainsAny(pattern, "*?[") {
			all = append(all, pattern)
			continue
		}
		matches, err := filepath.Glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pattern, err)
		}
		matches = slices.DeleteFunc(matches, func(path string) bool { return hasHiddenMatch(pattern, path) })
		if len(matches) == 0 {
			return nil, fmt.Errorf("no file matches %s", pattern)
		}
		if err := credfile.RefuseMatches(matches); err != nil {
			return nil, err
		}
		all = append(all, matches...)
	}
	return all, nil
}

// hasHiddenMatch reports whether an element of path is hidden although the corresponding element
// of pattern is not.
func hasHiddenMatch(pattern, path string) bool {
	for pattern = filepath.Clean(pattern); path != filepath.Dir(path); pattern, path = filepath.Dir(pattern), filepath.Dir(path) {
		if storage.IsHidden(filepath.Base(path)) && !storage.IsHidden(filepath.Base(pattern)) {
			return true
		}
	}
	return false
}
