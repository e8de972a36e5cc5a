package bundle

import (
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// A directory that is sent may contain the temporary directory.
func TestBundleDoesNotSendItself(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", ".")
	spool, err := bundlefile.NewSpool()
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	b, err := New(spool, &Rules{Dir: "/project", Base: []string{"."}}, nil, func(text string) { t.Error(text) })
	if err != nil {
		t.Fatal(err)
	}
	var e shellcmd.Command
	if _, err := b.Pack(&e, &Layout{}, nil); err != nil || len(e.Files) != 1 || !e.Files[0].Folder {
		t.Errorf("the command gets %+v, %v", e.Files, err)
	}
}
