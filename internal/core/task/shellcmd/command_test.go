package shellcmd

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestCommandRoundTrip(t *testing.T) {
	list := []*Command{
		{Command: "true", Seq: 1},
		{Command: "cat 'a b'\ntac", Seq: 2, Dir: "/tmp", Files: []File{{Name: "a b", Size: 3}, {Name: "x/y", Size: 0, Exec: true}},
			Returns: []string{"out/z"}, Input: 7, Timeout: time.Second},
	}
	var b []byte
	for _, e := range list {
		b = Append(b, e)
	}
	r := bufio.NewReader(bytes.NewReader(b))
	for _, want := range list {
		got, err := Read(r)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("read %+v, %v; want %+v", got, err, want)
		}
	}
	if _, err := Read(r); err != io.EOF { // Read does not wrap it
		t.Errorf("after the last command: %v", err)
	}
}

func TestInvalidCommands(t *testing.T) {
	for name, e := range map[string]*Command{
		"a file above its directory": {Files: []File{{Name: "../x"}}},
		"an absolute file":           {Files: []File{{Name: "/x"}}},
		"a file of no size":          {Files: []File{{Name: "x", Size: -1}}},
		"a return above":             {Returns: []string{"a/../../x"}},
		"a long command":             {Command: strings.Repeat("x", MaxCommand+1)},
		"a NUL":                      {Command: "a\x00b"},
		"endless files":              {Files: []File{{Name: "x", Size: 1 << 62}, {Name: "y", Size: 1 << 62}}},
	} {
		if got, err := Read(bufio.NewReader(bytes.NewReader(Append(nil, e)))); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

// TestIdentity checks that the identity changes with everything that affects a command's result,
// but not with its sequence number.
func TestIdentity(t *testing.T) {
	base := Command{Command: "wc x", Seq: 1, Files: []File{{Name: "x", Size: 1}}}
	sum := func(s string) [32]byte { return sha256.Sum256([]byte(s)) }
	id := func(change func(*Command), file, input, context string) string {
		e := base
		change(&e)
		return Identity(&e, [][32]byte{sum(file)}, sum(input), context)
	}
	same := func(*Command) {}
	want := id(same, "a", "", "")
	if got := id(func(e *Command) { e.Seq, e.Timeout, e.Limit, e.Tag = 9, time.Hour, 1, []byte("x") }, "a", "", ""); got != want {
		t.Error("its number, a limit or a tag changes the identity")
	}
	for name, got := range map[string]string{
		"the command":   id(func(e *Command) { e.Command = "wc  x" }, "a", "", ""),
		"a file":        id(same, "b", "", ""),
		"its name":      id(func(e *Command) { e.Files = []File{{Name: "y", Size: 1}} }, "a", "", ""),
		"the input":     id(same, "a", "x", ""),
		"the directory": id(func(e *Command) { e.Dir = "/" }, "a", "", ""),
		"the context":   id(same, "a", "", "HOME=/"),
	} {
		if got == want {
			t.Errorf("%s does not change the identity", name)
		}
	}
}

type buffer struct{ bytes.Buffer }

func (*buffer) Close() error { return nil }

func TestReportRoundTrip(t *testing.T) {
	var wire bytes.Buffer
	w := NewReportWriter(&wire)
	big := strings.Repeat("x", 3*MaxPart+1)
	steps := []error{
		write(w.Stdout(), "a\n"), write(w.Stderr(), "oh\n"), write(w.Stdout(), big),
		w.File(File{Name: "out/y", Size: int64(len(big))}, strings.NewReader(big)),
		w.File(File{Name: "empty"}, strings.NewReader("")),
		w.End(&Outcome{Seq: 3, Exit: 4, Started: time.UnixMicro(1), Duration: time.Second}),
		w.End(&Outcome{Seq: 4}),
	}
	if err := errors.Join(steps...); err != nil {
		t.Fatal(err)
	}
	var out, errout buffer
	files := map[string]*buffer{}
	r := bufio.NewReader(bytes.NewReader(wire.Bytes()))
	end, err := ReadReport(r, Sink{Stdout: &out, Stderr: &errout, File: func(f File) (io.WriteCloser, error) {
		files[f.Name] = &buffer{}
		return files[f.Name], nil
	}})
	if err != nil || end.Seq != 3 || end.Exit != 4 || end.Duration != time.Second || !end.Failed() {
		t.Fatalf("ended %+v, %v", end, err)
	}
	if out.String() != "a\n"+big || errout.String() != "oh\n" || files["out/y"].String() != big || files["empty"].Len() != 0 {
		t.Errorf("%d bytes of output, %q, files %v", out.Len(), errout.String(), files)
	}
	if end, err := ReadReport(r, Sink{}); err != nil || end.Seq != 4 || end.Failed() {
		t.Errorf("the second ended %+v, %v", end, err)
	}
	if _, err := ReadReport(r, Sink{}); err != io.EOF { // ReadReport does not wrap it
		t.Errorf("after the last report: %v", err)
	}
	for n := range wire.Len() {
		if n == 0 {
			continue
		}
		r := bufio.NewReader(bytes.NewReader(wire.Bytes()[:n]))
		var err error
		for err == nil {
			_, err = ReadReport(r, Sink{})
		}
		if n > 100 {
			break // the rest is content
		}
		if err == io.EOF {
			t.Errorf("a report truncated at %d was accepted", n)
		}
	}
}

func write(w io.Writer, s string) error {
	_, err := io.WriteString(w, s)
	return err
}

func FuzzReadReport(f *testing.F) {
	var wire bytes.Buffer
	w := NewReportWriter(&wire)
	_ = write(w.Stdout(), "a\n")
	_ = w.File(File{Name: "y", Size: 1}, strings.NewReader("z"))
	_ = w.End(&Outcome{Seq: 3})
	f.Add(wire.Bytes())
	f.Add(Append(nil, &Command{Command: "true", Files: []File{{Name: "a", Size: 1}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = ReadReport(bufio.NewReader(bytes.NewReader(b)), Sink{Stdout: io.Discard})
		if e, err := Read(bufio.NewReader(bytes.NewReader(b))); err == nil && e.Check() != nil {
			t.Errorf("%+v was accepted", e)
		}
	})
}
