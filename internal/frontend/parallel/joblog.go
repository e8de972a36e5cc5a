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

// Entry is what a job log says of one command that ended.
type Entry struct {
	Seq     int
	Host    string
	Started time.Time
	Took    time.Duration
	Send    int64 // bytes that went to it
	Receive int64 // bytes that came of it
	Exit    int
	Signal  int
	Command string
	// Identity names what ran by content: the command, its files, its input.
	Identity string
}

// heading is the first line of a log. GNU parallel has all columns but the last.
const heading = "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\tIdentity"

// identityMark begins what stands in the last column.
const identityMark = "each:"

var identityForm = regexp.MustCompile(`^` + identityMark + `[0-9a-f]{32}$`)

// line is an entry as it stands in a log. A newline in a command is a NUL there,
// as GNU parallel writes it.
func (e *Entry) line() string {
	return fmt.Sprintf("%d\t%s\t%d.%03d\t%10.3f\t%d\t%d\t%d\t%d\t%s\t%s\n", e.Seq, e.Host,
		e.Started.Unix(), e.Started.Nanosecond()/1e6, e.Took.Seconds(), e.Send, e.Receive, e.Exit, e.Signal,
		strings.ReplaceAll(e.Command, "\n", "\x00"), identityMark+e.Identity)
}

// Log is a job log that is written to.
type Log struct {
	f    *os.File
	past map[string]map[int]Entry // of earlier runs, by identity and number
}

// OpenLog opens a log: anew, or to go on where earlier runs ended. It fails for a
// log to go on with that does not say what its commands were by content: one of
// another program, perhaps.
func OpenLog(path string, resume bool) (*Log, error) {
	flags := os.O_CREATE | os.O_RDWR | os.O_TRUNC
	if resume {
		flags = os.O_CREATE | os.O_RDWR | os.O_APPEND
	}
	f, err := os.OpenFile(path, flags, 0o666)
	if err != nil {
		return nil, err
	}
	l := &Log{f: f, past: map[string]map[int]Entry{}}
	empty, err := l.read()
	if err == nil && empty {
		_, err = io.WriteString(f, heading+"\n")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the job log %s: %w", path, err), f.Close())
	}
	return l, nil
}

func (l *Log) read() (empty bool, err error) {
	in := bufio.NewReader(l.f)
	for n := 1; ; n++ {
		text, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) {
			if text != "" { // cut off while it was written: its command runs again
				return false, l.mend(int64(len(text)))
			}
			return n == 1, nil
		}
		if err != nil {
			return false, err
		}
		text = strings.TrimSuffix(text, "\n")
		if strings.HasPrefix(text, "Seq\t") {
			continue
		}
		e, err := parseEntry(text)
		if err != nil {
			return false, fmt.Errorf("line %d %w", n, err)
		}
		if l.past[e.Identity] == nil {
			l.past[e.Identity] = map[int]Entry{}
		}
		l.past[e.Identity][e.Seq] = e
	}
}

// mend takes a last line of so many bytes that was cut off out of the log.
func (l *Log) mend(length int64) error {
	end, err := l.f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	return l.f.Truncate(end - length)
}

func parseEntry(text string) (Entry, error) {
	columns := strings.Split(text, "\t")
	const least = 10
	last := columns[len(columns)-1]
	if len(columns) < least || !identityForm.MatchString(last) {
		return Entry{}, errors.New("does not say by content what ran, so nothing can be known to be done: it was written by another program; begin a new log")
	}
	e := Entry{Host: columns[1], Identity: strings.TrimPrefix(last, identityMark)}
	e.Command = strings.ReplaceAll(strings.Join(columns[8:len(columns)-1], "\t"), "\x00", "\n")
	var errs [3]error
	e.Seq, errs[0] = strconv.Atoi(columns[0])
	e.Exit, errs[1] = strconv.Atoi(columns[6])
	e.Signal, errs[2] = strconv.Atoi(columns[7])
	if err := errors.Join(errs[:]...); err != nil {
		return Entry{}, fmt.Errorf("is no line of a job log: %w", err)
	}
	return e, nil
}

// Write adds an entry.
func (l *Log) Write(e *Entry) error {
	_, err := io.WriteString(l.f, e.line())
	return err
}

// Sync waits until the disk has what was written.
func (l *Log) Sync() error { return l.f.Sync() }

// Close closes the log.
func (l *Log) Close() error { return l.f.Close() }

// Done finds the jobs that earlier runs have done: those of one identity as often
// as the log has commands of it. Of a job that ran more than once, the last run
// counts; with again, one that failed is not done. With once, one of which nobody
// knows whether it ran is done all the same: it must not begin again. Identities are the jobs', which
// are numbered from 1.
func (l *Log) Done(identities []string, again, once bool) []bool {
	ok := func(e *Entry) bool {
		return !again || e.Exit == 0 && e.Signal == 0 || once && e.Exit < 0 && e.Signal == 0
	}
	done, ran := make([]bool, len(identities)), make([]bool, len(identities))
	left := map[string][]Entry{} // without a job of the same number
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
