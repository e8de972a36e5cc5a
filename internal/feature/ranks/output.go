package ranks

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxLine is the length at which a rank's line is broken, so that another rank's can follow.
	maxLine = 16 << 10
	// lastLines is how many lines of the rank that has failed first are repeated after those of the others.
	lastLines = 10
)

// output combines what the ranks of an attempt print. It is safe for concurrent use.
//
// The report's standard output is that of each rank in turn, so it does not depend on timing. Its standard error and
// the log, which also has standard output, get whole lines as they arrive, each with its rank.
type output struct {
	report     *shellcmd.ReportWriter
	log        *stream.HeadTail
	transcript *shellcmd.Transcript // writes to log and to the live log
	note       func(string)
	secrets    []string // each node has removed them from what its rank prints, but not from the names of files

	mu    sync.Mutex
	lines int             // that all ranks have printed
	notes map[string]bool // those that have been shown
}

func newOutput(run subprocess.Run, e *shellcmd.Command, note func(string)) *output {
	log := stream.NewHeadTail(program.WithDefaults(run.Limits).Log)
	return &output{
		report: shellcmd.NewReportWriter(run.Out), log: log, note: note, secrets: run.Redact, notes: map[string]bool{},
		transcript: &shellcmd.Transcript{W: io.MultiWriter(log, cmp.Or(run.Err, io.Discard)), Command: e.Command},
	}
}

// rankOutput takes what one rank prints. Only one goroutine may use it.
type rankOutput struct {
	all  *output
	rank int
	tag  string // may be empty for the first rank
	held spool  // the standard output of a rank other than the first

	outLines, errLines lineSplitter
	last               []string // at most lastLines
	printed            int
	warnings           []string
}

func (o *output) forRank(rank int, tagged bool, scratch string) *rankOutput {
	r := &rankOutput{all: o, rank: rank, held: spool{dir: scratch}}
	if tagged {
		r.tag = shellcmd.RankTag(rank)
	}
	r.outLines.each = func(line []byte) error { return r.print(line, false) }
	r.errLines.each = func(line []byte) error { return r.print(line, tagged) }
	return r
}

func (r *rankOutput) stdout() io.Writer {
	if r.rank == 0 { // the report already has it; see leader.Run
		return &r.outLines
	}
	return io.MultiWriter(&r.held, &r.outLines)
}

func (r *rankOutput) stderr() io.Writer {
	if r.tag == "" { // like that of any script
		return io.MultiWriter(r.all.report.Stderr(), &r.errLines)
	}
	return &r.errLines
}

// print adds a line to the log, and optionally to the report's standard error.
func (r *rankOutput) print(line []byte, toReport bool) error {
	text := r.tag + string(line)
	if strings.HasSuffix(text, "\n") { // otherwise it is a step of a progress bar
		r.last = append(r.last[max(0, len(r.last)-lastLines+1):], text)
	}
	r.printed++
	r.all.mu.Lock()
	defer r.all.mu.Unlock()
	r.all.lines++
	return r.all.write(text, toReport)
}

func (o *output) write(text string, toReport bool) (err error) {
	_, _ = io.WriteString(o.transcript, text) // neither log fails
	if toReport {
		_, err = io.WriteString(o.report.Stderr(), text)
	}
	return err
}

// flush ends unfinished lines.
func (r *rankOutput) flush() {
	_ = r.outLines.flush() // the report keeps its error, and returns it again at its end
	_ = r.errLines.flush()
}

// warn keeps a note from the rank's node for the outcome. It also shows it now, unless another node has sent the same.
func (r *rankOutput) warn(note string) {
	line := protocol.Cut(validText(strings.TrimPrefix(note, "warning: ")), maxText)
	if len(r.warnings) < maxWarnings {
		r.warnings = append(r.warnings, line)
	}
	o := r.all
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.notes[line] && len(o.notes) < maxWarnings {
		o.notes[line] = true
		o.note(fmt.Sprintf("warning: on rank %d, %s", r.rank, line))
	}
}

// repeatLast prints the rank's last lines again, if those of others may hide them. All ranks must have ended.
func (r *rankOutput) repeatLast() error {
	if len(r.last) == 0 || r.printed == r.all.lines {
		return nil
	}
	heading := fmt.Sprintf("meshnode: the last lines of rank %d, which failed first:\n", r.rank)
	return r.all.write(heading+strings.Join(r.last, ""), true)
}

func validText(text string) string { return strings.ToValidUTF8(text, "?") }

// lineSplitter passes on lines that end with a newline, or with a carriage return that none follows.
type lineSplitter struct {
	each func(line []byte) error
	held []byte
}

func (s *lineSplitter) Write(p []byte) (int, error) {
	s.held = append(s.held, p...)
	rest := s.held
	for {
		line, length := firstLine(rest)
		if length == 0 {
			break
		}
		rest = rest[length:]
		if err := s.each(line); err != nil {
			return 0, err
		}
	}
	s.held = append(s.held[:0], rest...)
	return len(p), nil
}

// firstLine returns a line and the bytes that it takes of text, or 0 if it may not be complete yet.
func firstLine(text []byte) (line []byte, length int) {
	end := bytes.IndexAny(text[:min(len(text), maxLine)], "\r\n")
	switch {
	case end < 0 && len(text) > maxLine:
		return append(text[:maxLine:maxLine], '\n'), maxLine
	case end < 0:
		return nil, 0
	case text[end] == '\r' && end == len(text)-1:
		return nil, 0
	case text[end] == '\r' && text[end+1] == '\n':
		end++
	}
	return text[:end+1], end + 1
}

func (s *lineSplitter) flush() (err error) {
	if len(s.held) > 0 {
		_, err = s.Write([]byte{'\n'})
	}
	return err
}
