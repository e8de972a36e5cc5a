package filecache

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/workspace"
)

func TestSourcesReleaseTheirContents(t *testing.T) {
	dir := t.TempDir()
	k := New(dir, "", 1, 100)
	for _, c := range []struct {
		owner, texts    string
		failure         error
		written, stored int
	}{
		{"ann", "a b", nil, 2, 2},
		{"ann", "a c", syscall.ENOSPC, 1, 2},
		{"ann", "a c", nil, 1, 2},
		{"bob", "a c", nil, 2, 2},
	} {
		written := 0
		_, release, err := k.Source(t.Context(), c.owner, c.texts, func(_ *workspace.Source, claim *workspace.Claim) error {
			for text := range strings.FieldsSeq(c.texts) {
				if _, mustWrite := claim.Add(text); !mustWrite {
					continue
				}
				written++
				if err := errors.Join(os.WriteFile(claim.Draft(text), []byte(text), 0o600), claim.Store(text)); err != nil {
					return err
				}
			}
			return c.failure
		})
		if err == nil {
			release()
		}
		stored, _ := os.ReadDir(filepath.Join(dir, "contents"))
		if (err == nil) != (c.failure == nil) || written != c.written || len(stored) != c.stored {
			t.Errorf("%+v: wrote %d contents and kept %d, %v", c, written, len(stored), err)
		}
	}
}
