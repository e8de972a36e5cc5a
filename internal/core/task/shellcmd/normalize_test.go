package shellcmd

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

type memorySpool struct{ bytes.Buffer }

func (s *memorySpool) Drain(w io.Writer) error {
	_, err := s.WriteTo(w)
	return err
}

func (*memorySpool) Close() error { return nil }

func TestNormalizedReportsDependOnlyOnContent(t *testing.T) {
	text := strings.Repeat("0123456789", MaxPart/4)
	// run returns two normalized reports whose writes, timings and attributes depend on n.
	run := func(n int, file string) []byte {
		var raw, out bytes.Buffer
		w := NewReportWriter(&raw)
		for seq := range 2 {
			for piece := range slices.Chunk([]byte(text), n) {
				_, _ = w.Stderr().Write(piece) // End reports a failure
				_, _ = w.Stdout().Write(piece)
			}
			_ = w.File(File{Name: "d", Folder: true}, strings.NewReader(""))
			_ = w.File(File{Name: "d/f", Size: int64(len(file)), Attrs: &Attrs{Seconds: int64(n)}}, strings.NewReader(file))
			if err := w.End(&Outcome{Seq: seq, Exit: 3, Started: time.Unix(int64(n), 0), Duration: time.Duration(n), Slot: n}); err != nil {
				t.Fatal(err)
			}
		}
		if err := Normalize(io.Discard, bytes.NewReader(raw.Bytes()[:raw.Len()-1]), &memorySpool{}); !errors.Is(err, ErrMalformed) {
			t.Errorf("a truncated report gave %v", err)
		}
		if err := Normalize(&out, &raw, &memorySpool{}); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	first := run(1000, text)
	if !bytes.Equal(first, run(70_001, text)) || bytes.Equal(first, run(1000, "x"+text[1:])) {
		t.Error("reports must be equal exactly if their contents are")
	}
	in := bufio.NewReader(bytes.NewReader(first))
	for seq := range 2 {
		var stdout, stderr, files memorySpool
		end, err := ReadReport(in, Sink{Stdout: &stdout, Stderr: &stderr, File: func(File) (io.WriteCloser, error) { return &files, nil }})
		if err != nil || end.Seq != seq || end.Exit != 3 || stdout.String() != text || stderr.String() != text || files.String() != text {
			t.Errorf("report %d is %+v, %v, with %d, %d and %d bytes", seq, end, err, stdout.Len(), stderr.Len(), files.Len())
		}
	}
}
