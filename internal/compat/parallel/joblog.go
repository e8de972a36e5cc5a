package parallel

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Entry is a job log's record of one finished command.
type Entry struct {
	Seq     int
	Host    string
	Started time.Time
	Took    time.Duration
	Send    int64 // bytes sent to the command
	Receive int64 // bytes received from it
	Exit    int
	Signal  int
	Command string
	// Identity is a hash of the command, its files and its input.
	Identity string
}

// heading is the first line of a log. GNU parallel has all columns but the last.
const heading = "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\tIdentity"

// identityMark is the prefix of the last column.
const identityMark = "each:"

var identityForm = regexp.MustCompile(`^` + identityMark + `[0-9a-f]{32}$`)

// line formats an entry. As in GNU parallel, a newline in the command becomes a NUL.
func (e *Entry) line() string {
	return fmt.Sprintf("%d\t%s\t%d.%03d\t%10.3f\t%d\t%d\t%d\t%d\t%s\t%s\n", e.Seq, e.Host,
		e.Started.Unix(), e.Started.Nanosecond()/1e6, e.Took.Seconds(), e.Send, e.Receive, e.Exit, e.Signal,
		strings.ReplaceAll(e.Command, "\n", "\x00"), identityMark+e.Identity)
}

// Log is a job log that is open for writing.
type Log struct {
	w    io.Writer
	f    *os.File                 // nil if the log is not a file
	past map[string]map[int]Entry // entries of earlier runs, by identity and number
}

// OpenLog opens the log that --joblog names. A leading + appends to the file, and so does resume,
// which also loads its entries. A log without identities, such as one that GNU parallel wrote,
// cannot be resumed.
func OpenLog(name string, resume bool) (*Log, error) {
	path, appending := strings.CutPrefix(name, "+")
	flags := os.O_CREATE | os.O_WRONLY | os.O_TRUNC
	if resume || appending {
		flags = os.O_CREATE | os.O_RDWR | os.O_APPEND
	}
	f, err := os.OpenFile(path, flags, 0o666)
	if err != nil {
		return nil, err
	}
	l := &Log{w: f, f: f}
	if err := l.prepare(resume); err != nil {
		return nil, errors.Join(fmt.Errorf("the job log %s: %w", path, err), f.Close())
	}
	return l, nil
}

// prepare loads the entries of a log that is resumed, and writes the heading of an empty one.
func (l *Log) prepare(resume bool) error {
	if resume {
		complete, err := l.read(l.f)
		if err != nil {
			return err
		}
		// A last line without a newline was cut off. Its command runs again.
		if err := l.f.Truncate(complete); err != nil {
			return err
		}
	}
	info, err := l.f.Stat()
	if err == nil && info.Size() == 0 {
		_, err = io.WriteString(l.w, heading+"\n")
	}
	return err
}

// StreamLog returns a log that writes to w (--joblog -).
func StreamLog(w io.Writer) (*Log, error) {
	_, err := io.WriteString(w, heading+"\n")
	return &Log{w: w}, err
}

// ReadLog loads a log for a dry run, without creating or changing it. Writes are discarded.
func ReadLog(name string) (*Log, error) {
	l := &Log{w: io.Discard}
	f, err := os.Open(strings.TrimPrefix(name, "+"))
	if errors.Is(err, os.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if _, err := l.read(f); err != nil {
		return nil, fmt.Errorf("the job log %s: %w", f.Name(), err)
	}
	return l, nil
}

// maxLogLine bounds a line of a log, which holds one command and a few short columns.
const maxLogLine = 2 * MaxValue

// read loads the entries in r and returns the length of its complete lines.
func (l *Log) read(r io.Reader) (complete int64, err error) {
	l.past = map[string]map[int]Entry{}
	in := bufio.NewReaderSize(r, maxLogLine)
	for n := 1; ; n++ {
		line, err := in.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF):
			return complete, nil
		case errors.Is(err, bufio.ErrBufferFull):
			return 0, fmt.Errorf("line %d is too long for a job log", n)
		case err != nil:
			return 0, err
		}
		complete += int64(len(line))
		text := string(line[:len(line)-1])
		if strings.HasPrefix(text, "Seq\t") {
			continue
		}
		e, err := parseEntry(text)
		if err != nil {
			return 0, fmt.Errorf("line %d %w", n, err)
		}
		if l.past[e.Identity] == nil {
			l.past[e.Identity] = map[int]Entry{}
		}
		l.past[e.Identity][e.Seq] = e
	}
}

func parseEntry(text string) (Entry, error) {
	columns := strings.Split(text, "\t")
	const least = 10
	last := columns[len(columns)-1]
	if len(columns) < least || !identityForm.MatchString(last) {
		return Entry{}, errors.New("has no content hash, so the log was written by another program and cannot be resumed; start a new log")
	}
	e := Entry{Host: columns[1], Identity: strings.TrimPrefix(last, identityMark)}
	e.Command = strings.ReplaceAll(strings.Join(columns[8:len(columns)-1], "\t"), "\x00", "\n")
	var errs [3]error
	e.Seq, errs[0] = strconv.Atoi(columns[0])
	e.Exit, errs[1] = strconv.Atoi(columns[6])
	e.Signal, errs[2] = strconv.Atoi(columns[7])
	if err := errors.Join(errs[:]...); err != nil {
		return Entry{}, fmt.Errorf("is not a valid job log entry: %w", err)
	}
	return e, nil
}

// Write adds an entry.
func (l *Log) Write(e *Entry) error {
	_, err := io.WriteString(l.w, e.line())
	return err
}

// Sync flushes the log to disk.
func (l *Log) Sync() error {
	if l.f == nil {
		return nil
	}
	return l.f.Sync()
}

// Close closes the log.
func (l *Log) Close() error {
	if l.f == nil {
		return nil
	}
	return l.f.Close()
}

// Done reports which jobs earlier runs have completed. The argument identities holds the identity
// of each job, starting with job 1. Jobs with the same identity are done as many times as the log
// lists it, and only a job's last run counts. With again, a failed job is not done. With once, a
// job that may or may not have run counts as done, because it must not start again.
func (l *Log) Done(identities []string, again, once bool) []bool {
	ok := func(e *Entry) bool {
		succeeded := e.Exit == 0 && e.Signal == 0
		mayHaveRun := e.Exit < 0 && e.Signal == 0
		if once && mayHaveRun {
			return true
		}
		return succeeded || !again
	}
	done, ran := make([]bool, len(identities)), make([]bool, len(identities))
	left := map[string][]Entry{} // entries that match no job by number
	for id, bySeq := range l.past {
		for seq, e := range bySeq {
			if seq >= 1 && seq <= len(identities) && identities[seq-1] == id {
				ran[seq-1], done[seq-1] = true, ok(&e)
			} else if ok(&e) {
				left[id] = append(left[id], e)
			}
		}
	}
	for i, id := range identities {
		if !ran[i] && len(left[id]) > 0 {
			left[id] = left[id][1:]
			done[i] = true
		}
	}
	return done
}
