package workspace

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

func TestDependencysFilesPredateTheEditThatTheyLack(t *testing.T) {
	content := filepath.Join(t.TempDir(), "content")
	if err := os.WriteFile(content, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	file := func(name string, second int64) File {
		return File{Name: name, Attrs: shellcmd.NewAttrs(0o644, time.Unix(second, 0)), Path: content}
	}
	job := protocol.JobID([]byte("build"))
	s := &Source{Files: []File{file("object", 30), file("program", 40)}, Submitted: map[protocol.CID]time.Time{job: time.Unix(10, 0)}}
	for _, f := range s.Files {
		s.Note(job, f.File)
	}

	for _, c := range []struct {
		sent  []File
		order []string // the oldest first
	}{
		{[]File{file("header", 1), file("source", 2)}, []string{"header", "source", "object", "program"}},
		{[]File{file("header", 1), file("source", 20)}, []string{"header", "object", "program", "source"}},
		{[]File{file("source", 2), file("object", 30)}, []string{"source", "object", "program"}}, // it was fetched
	} {
		in := s.inherit(c.sent, Knowledge{}, ".")
		var d Dir
		err := d.Open(filepath.Join(t.TempDir(), "task"), "")
		if err == nil {
			err = d.Share("", func() ([]File, error) { return append(in.sent, in.returned...), nil })
		}
		if err != nil || d.Seal() != nil {
			t.Fatal(err)
		}

		var info os.FileInfo
		var last time.Time
		for _, name := range c.order {
			if info, err = os.Stat(d.local(name)); err != nil || !info.ModTime().After(last) {
				t.Fatalf("%v: %s is not newer than %v: %v", c.order, name, last, err)
			}
			last = info.ModTime()
			reported := d.WithTrueTime(name, shellcmd.Describe(name, info))
			if got, want := reported.Version().Modified, d.Input(name).Modified; got != want {
				t.Errorf("%v: the untouched %s is reported with the time %d, want %d", c.order, name, got, want)
			}
		}
	}
}
