//go:build linux && (amd64 || arm64)

package rootfs

import (
	"errors"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
)

func TestMissingTreeBlamesOnlyTheImage(t *testing.T) {
	for _, c := range []struct {
		root         *Root
		byRoot, want bool
	}{{&Root{}, true, true}, {&Root{}, false, false}, {nil, true, false}} {
		l := Layout{Root: c.root, Places: []Place{{Path: "/data", Tree: 1}}}
		err := l.MissingTree(Placement{Refused: []Refusal{{Path: "/data", ByRoot: c.byRoot}}})
		if err == nil || errors.Is(err, overlay.ErrConflict) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestMountThatIsLeftOutGrantsNothing(t *testing.T) {
	image := t.TempDir()
	err := errors.Join(os.Mkdir(image+"/node", 0o755), os.WriteFile(image+"/node/own", nil, 0o644),
		os.Symlink("/node/socket", image+"/opened"), os.Symlink("/moved", image+"/rank"))
	if err != nil {
		t.Fatal(err)
	}
	v, draft := &View{}, overlay.NewDraft(image)
	for _, target := range []string{"/node", "/opened", "/rank"} {
		if _, err := v.land(draft, Mount{Source: t.TempDir(), Target: target, Flags: unix.MOUNT_ATTR_RDONLY}); err != nil {
			t.Fatal(err)
		}
	}
	if got := v.PathsOf([]string{"/node/socket", "/rank/socket"}); !slices.Equal(got, []string{"/moved/socket"}) {
		t.Errorf("the supervisor trusts %q, although /opened is mounted at %s", got, v.PathOf("/opened"))
	}
}
