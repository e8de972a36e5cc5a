package result

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/receive"
)

// TestReturnedDirectory checks that a returned directory arrives with its contents.
func TestReturnedDirectory(t *testing.T) {
	r := &reportReader{files: &receive.Receiver{Dir: t.TempDir()}}
	long := "out/" + strings.Repeat("n", 255) // the maximum name length
	for _, f := range []shellcmd.File{
		{Name: "out", Folder: true}, {Name: "out/empty", Folder: true}, {Name: "out/run", Size: 2, Exec: true}, {Name: long, Size: 2},
	} {
		w, err := r.receive(f)
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
		if f.Folder {
			continue
		}
		if _, err := w.Write([]byte("hi")); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(filepath.Join(r.files.Dir, "out/empty")); err != nil || !info.IsDir() {
		t.Errorf("the empty folder: %v, %v", info, err)
	}
	wantFile(t, filepath.Join(r.files.Dir, long), "hi")
	file := filepath.Join(r.files.Dir, "out/run")
	if info, err := os.Stat(file); err != nil || info.Mode()&0o100 == 0 {
		t.Errorf("the program: %v, %v", info, err)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "hi" {
		t.Errorf("it has %q, %v", text, err)
	}
}

func TestOutsideFilesAreNamed(t *testing.T) {
	r := &reportReader{files: &receive.Receiver{Dir: t.TempDir()}}
	for _, f := range []shellcmd.File{{Name: "_/data/x", Outside: "/data/x"}, {Name: "_/own"}, {Name: "home", Outside: r.files.Dir + "/home"}} {
		if err := shellcmd.CreateFunc(r.receive).Copy(f, nil); err != nil {
			t.Fatal(err)
		}
	}
	var note strings.Builder
	r.outside.print(&note, r.files.Dir)
	if want := "for 1 file:\n  " + r.files.Dir + "/_/data/x belongs at /data/x\n"; !strings.HasSuffix(note.String(), want) || len(r.files.Changes()) != 3 {
		t.Errorf("wrote %v, and the note is %q", r.files.Changes(), &note)
	}
}

func TestUnfinishedCountsOnlyScripts(t *testing.T) {
	st := api.JobStatus{Parts: 1, Total: 2}
	st.Policy.Script = true
	err := presenters[st.Kind()].(batch).unfinished(st)
	if !errors.Is(err, api.ErrNotFinished) || !strings.Contains(err.Error(), "0 of 1 script done") {
		t.Errorf("got %v", err)
	}
}
