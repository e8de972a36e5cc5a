package receive

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/meshnode/meshnode/internal/base/termtext"
)

// appendTo adds the content of a pending file to the existing one, so that workers can share a log.
func (s *session) appendTo(w *writer, q *request, p *pendingFile, old fs.FileInfo) error {
	name := string(q.Path)
	added, err := appendFile(p.to, p.temp)
	if err != nil {
		return err
	}
	now, err := os.Lstat(p.to)
	if err == nil && os.Chtimes(p.to, time.Time{}, settled(now)) == nil { // another user may own it
		now, err = os.Lstat(p.to)
	}
	hasAll := err == nil && p.task.knows(old) != unknown && now.Size() == old.Size()+added
	w.seen[name] = nil
	if hasAll {
		w.seen[name] = now
	}
	delete(s.authors, name)
	readStaleCopy := q.Read && old.Size() > 0 && !hasAll
	if readStaleCopy && !s.diverged[name] {
		s.diverged[name] = true
		s.warnings = append(s.warnings, fmt.Sprintf("warning: a task on %s read and appended to its own copy of %s, which lacked what "+
			"others wrote, and file locks do not reach other workers: share state through a Manager or mesh://",
			termtext.Printable(q.Node), termtext.Printable(name)))
	}
	return nil
}

// appendFile appends the file from to the file to. If that fails, it removes what it has added, unless another
// process has appended meanwhile.
func appendFile(to, from string) (added int64, err error) {
	content, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer content.Close()
	file, err := os.OpenFile(to, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = cmp.Or(err, file.Close()) }()
	start, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	if added, err = io.Copy(file, content); err != nil {
		if end, _ := file.Seek(0, io.SeekEnd); end == start+added {
			_ = file.Truncate(start) // the caller reports the first error
		}
	}
	return added, err
}
