package checkpoint

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Report writes a report with the files of a local checkpoint that the script e returns.
func (s *Service) Report(ctx context.Context, root protocol.CID, e *shellcmd.Command, w io.Writer) error {
	c, err := readContents(ctx, s.cfg.Store, root)
	if err != nil {
		return err
	}
	files := c.view(0)
	saved := shellcmd.SavedFiles{Removed: slices.Sorted(slices.Values(c.removed))}
	saved.Open = func(name string) (io.Reader, error) {
		if files[name].Size == 0 {
			return strings.NewReader(""), nil
		}
		return storage.NewFile(ctx, s.cfg.Store, files[name].Content)
	}

	// A file set does not tell the script's directories from those that only lead to its files.
	isParent := map[string]bool{}
	for name := range files {
		isParent[path.Dir(name)] = true
	}
	for _, f := range files.sorted() {
		isPrivate := f.Name == stdoutName || shellcmd.InCheckpoint(f.Name, "")
		if !isPrivate && !isParent[f.Name] {
			saved.Written = append(saved.Written, f.File)
		}
	}
	return saved.Report(e, w)
}
