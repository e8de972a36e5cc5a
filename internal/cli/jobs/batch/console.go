package batch

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"hash"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// maxLine is the length at which an unfinished line of an array's task is printed anyway.
const maxLine = 64 << 10

// console prints the output of one task: first what arrives live, and then the rest of its report.
// Live output is best effort, so the report decides what is still missing. The output of the run
// that counts is therefore printed exactly once and in full, after that of any earlier runs.
type console struct {
	stdout, stderr stream
	note           func(string)

	runs     map[run]bool // those that have been seen
	run      run          // the one that is being printed
	offset   int64        // in its live output, or -1 after a gap
	parser   io.Writer
	ended    bool // its current attempt has ended
	retrying bool // one of its attempts has failed
}

// run identifies one run of a task.
type run struct {
	worker string
	number int64
}

// newConsole returns a console. With lines, it prints only whole lines, so that the output of
// several tasks does not mix within a line.
func newConsole(stdout, stderr io.Writer, lines bool, note func(string)) *console {
	return &console{
		stdout: stream{to: stdout, lines: lines, sum: sha256.New()}, stderr: stream{to: stderr, lines: lines, sum: sha256.New()},
		note: note, runs: map[run]bool{},
	}
}

// live prints a chunk of live output. It follows the run that appeared last.
func (c *console) live(chunk api.OutputChunk) error {
	if r := (run{chunk.Worker, chunk.Run}); !c.runs[r] {
		if c.retrying {
			c.note("the script runs again on " + chunk.Worker)
		} else if len(c.runs) > 0 {
			c.note("the script was interrupted, and runs again on " + chunk.Worker)
		}
		c.runs[r], c.run, c.offset, c.retrying = true, r, 0, false
		c.parser = shellcmd.NewLiveParser(shellcmd.LiveSink{
			Stdout: &c.stdout, Stderr: &c.stderr, End: func(*shellcmd.Outcome) { c.ended = true },
			Restored: func(n int64) { c.stdout.mute = min(n, c.stdout.shown) },
			Note: func(text string) {
				if c.ended { // a note announces each further attempt
					c.restart()
					c.retrying = true
				}
				c.note(text)
			},
		})
		c.restart()
	} else if r != c.run || c.offset < 0 {
		return nil
	}
	if chunk.Offset != c.offset {
		c.offset = -1
		c.note("the output comes faster than it can be followed; the rest will appear when the script ends")
		return nil
	}
	c.offset += int64(len(chunk.Data))
	_, err := c.parser.Write(chunk.Data)
	return err
}

// restart forgets what was printed, because it belongs to an earlier run or attempt.
func (c *console) restart() {
	c.ended = false
	c.stdout.reset()
	c.stderr.reset()
}

// finish prints the output in a report that has not been printed yet, and passes its files to
// receive. It calls read once or twice.
func (c *console) finish(read func(shellcmd.Sink) (*shellcmd.Outcome, error), receive shellcmd.CreateFunc) (*shellcmd.Outcome, error) {
	if c.stdout.size+c.stderr.size > 0 {
		stdout, stderr := &prefixHash{sha256.New(), c.stdout.size}, &prefixHash{sha256.New(), c.stderr.size}
		end, err := read(shellcmd.Sink{Stdout: stdout, Stderr: stderr})
		if err != nil {
			return nil, err
		}
		differs := !bytes.Equal(stdout.sum.Sum(nil), c.stdout.sum.Sum(nil)) || !bytes.Equal(stderr.sum.Sum(nil), c.stderr.sum.Sum(nil))
		// The report of a script that was stopped between two runs has only files.
		hasOnlyFiles := end.Signal != 0 && stdout.left == c.stdout.size && stderr.left == c.stderr.size
		if differs && !hasOnlyFiles {
			c.restart()
			c.note("the script ran again; the output of the run that counts follows")
		}
	}
	c.stdout.skip, c.stderr.skip = c.stdout.size, c.stderr.size
	end, err := read(shellcmd.Sink{Stdout: &c.stdout, Stderr: &c.stderr, File: receive})
	return end, cmp.Or(err, c.stdout.flush(), c.stderr.flush())
}

// stream prints a task's standard output or standard error, and remembers what it has printed.
type stream struct {
	to    io.Writer
	lines bool
	line  []byte // an unfinished line

	size int64
	sum  hash.Hash
	skip int64 // bytes to discard, because they were printed before
	// A run that resumes from a checkpoint repeats the output up to it. Shown is the most that any run has
	// printed, and mute the bytes of this one that are counted but not printed again.
	shown, mute int64
	// err is the first error of to. It lasts, because size counts the lost output as printed.
	err error
}

func (s *stream) Write(p []byte) (int, error) {
	skipped := min(s.skip, int64(len(p)))
	rest := p[skipped:]
	s.skip -= skipped
	s.size += int64(len(rest))
	s.sum.Write(rest)
	muted := min(s.mute, int64(len(rest)))
	s.line = append(s.line, rest[muted:]...)
	s.mute -= muted
	ready := len(s.line)
	if whole := bytes.LastIndexByte(s.line, '\n') + 1; s.lines && ready-whole < maxLine {
		ready = whole
	}
	if err := s.print(ready); err != nil {
		return 0, err
	}
	return len(p), nil
}

// print prints the first n buffered bytes.
func (s *stream) print(n int) error {
	if n > 0 && s.err == nil {
		_, s.err = s.to.Write(s.line[:n])
	}
	if n > 0 {
		s.line = append(s.line[:0], s.line[n:]...)
	}
	return s.err
}

func (s *stream) flush() error { return s.print(len(s.line)) }

// reset starts a new run. It drops an unfinished line of the old one.
func (s *stream) reset() {
	s.shown = max(s.shown, s.size-int64(len(s.line)))
	s.size, s.mute, s.line = 0, 0, nil
	s.sum.Reset()
}

// prefixHash hashes the first bytes that are written to it.
type prefixHash struct {
	sum  hash.Hash
	left int64
}

func (h *prefixHash) Write(p []byte) (int, error) {
	n := min(h.left, int64(len(p)))
	h.sum.Write(p[:n])
	h.left -= n
	return len(p), nil
}
