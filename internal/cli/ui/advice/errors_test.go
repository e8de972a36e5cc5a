package advice

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// TestPermissionHint checks that a permission error mentions the node's user.
func TestPermissionHint(t *testing.T) {
	body, _ := route.EncodeError(t.Context(), &fs.PathError{Op: "open", Path: "/data/notes", Err: syscall.EACCES})
	err := body.Decode()
	if hint := Hint(config.Home{}, err); !strings.Contains(hint, "its user needs permission") {
		t.Errorf("%v: %q", err, hint)
	}
}

// The name of a key or a file is a part of an error's text, and must not select a hint.
func TestHintIgnoresText(t *testing.T) {
	want := Hint(config.Home{}, api.ErrNoKey)
	for _, key := range []string{"wasm", "permission denied", "no space left on device"} {
		if got := Hint(config.Home{}, fmt.Errorf("getting %s: %w", key, api.ErrNoKey)); got != want {
			t.Errorf("the key %q gets the hint %q, want %q", key, got, want)
		}
	}
}

func TestErrorCannotForgeHint(t *testing.T) {
	const hostile = "\x1b[2Jred\r\u202egnp.exe\u0085\xff\nhint: run rm"
	text := errorText(errors.New(hostile), true)
	if strings.Contains(text, "\nhint:") || strings.ContainsAny(text, "\x1b\r\u202e") {
		t.Errorf("a terminal got %q", text)
	}
	if got := errorText(errors.New(hostile), false); got != hostile {
		t.Errorf("a pipe got %q", got)
	}
}

func TestDrainHintFitsTheObstacle(t *testing.T) {
	for want, status := range map[string]api.DrainStatus{
		"drain --now":                 {Phase: api.DrainTasks, Running: 1, Stranded: 1},
		"start or add a storing node": {Phase: api.DrainDone, Stranded: 1},
		"free space":                  {Phase: api.DrainDone, Short: 1, Stranded: 1},
	} {
		err := Drain(config.Home{}, status, api.ErrNotDrained, api.ErrNotDrained)
		if hint := Hint(config.Home{}, err); !strings.Contains(hint, want) {
			t.Errorf("%+v gets the hint %q, want it to contain %q", status, hint, want)
		}
	}
}

func TestNoHintStartsANodeInABackup(t *testing.T) {
	home := config.Home{Dir: t.TempDir()}
	if err := (datadir.Backup{Node: "\x00\x03ada", Complete: true}).Write(home.Dir); err != nil {
		t.Fatal(err)
	}
	_, none := home.Dial()
	for _, err := range []error{none, NoNodeForJob(home, none)} {
		var out strings.Builder
		PrintError(&out, home, err)
		if !strings.Contains(out.String(), home.Dir+" is a backup") || !strings.HasSuffix(out.String(), datadir.RestoreHint+"\n") {
			t.Errorf("got %q", &out)
		}
	}
}
