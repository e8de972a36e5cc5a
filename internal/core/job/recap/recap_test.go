package recap

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// stored is a Source with one report.
type stored struct {
	Source
	report []byte
}

func (s stored) Cat(_ context.Context, _ protocol.CID, w io.Writer) error {
	_, err := w.Write(s.report)
	return err
}

func (s stored) Commands(context.Context, protocol.CID) ([]api.CommandStatus, error) {
	return []api.CommandStatus{{Report: "kept"}, {Task: "0/0", Stopped: "own"}}, nil
}

func TestRetryHasItsOwnReport(t *testing.T) {
	if got, err := FindReport(t.Context(), stored{}, ""); err != nil || got != (Report{ID: "own", IsStopped: true}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// newReport has two files of 1,000 bytes, and entries that are not files.
func newReport(t *testing.T) (Report, stored) {
	t.Helper()
	var b bytes.Buffer
	w := shellcmd.NewReportWriter(&b)
	err := errors.Join(
		w.File(shellcmd.File{Name: "dir", Folder: true}, nil),
		w.File(shellcmd.File{Name: "dir/a", Size: 1000}, strings.NewReader(strings.Repeat("a", 1000))),
		w.File(shellcmd.File{Name: "gone", Removed: true}, nil),
		w.File(shellcmd.File{Name: "link", Link: "dir"}, nil),
		w.File(shellcmd.File{Name: "b", Size: 1000}, strings.NewReader(strings.Repeat("b", 1000))),
		w.End(&shellcmd.Outcome{}))
	if err != nil {
		t.Fatal(err)
	}
	return Report{ID: protocol.NewCID(protocol.CodecRaw, b.Bytes())}, stored{report: b.Bytes()}
}

func TestList(t *testing.T) {
	report, from := newReport(t)
	all := []File{{"dir/a", 1000}, {"b", 1000}}
	for limit, want := range map[int]Listing{
		len(from.report): {Files: all},
		1500:             {Files: all, IsCut: true},
		500:              {Files: all[:1], IsCut: true},
	} {
		got, err := report.List(t.Context(), from, int64(limit), nil)
		if err != nil || !slices.Equal(got.Files, want.Files) || got.IsCut != want.IsCut {
			t.Errorf("the first %d bytes: got %+v, %v; want %+v", limit, got, err, want)
		}
	}

	from.report = from.report[:1500]
	if _, err := report.List(t.Context(), from, 1<<20, nil); err == nil {
		t.Error("a damaged report passes for a complete one")
	}
}

func TestCopy(t *testing.T) {
	report, from := newReport(t)
	for index, letter := range []string{"a", "b"} {
		var got strings.Builder
		if err := report.Copy(t.Context(), from, index, &got); err != nil || got.String() != strings.Repeat(letter, 1000) {
			t.Errorf("file %d: got %d bytes, %v", index, got.Len(), err)
		}
	}
	if err := report.Copy(t.Context(), from, 2, io.Discard); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a third file: got %v, want fs.ErrNotExist", err)
	}
}
