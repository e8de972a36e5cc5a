package submit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/protocol"
)

// StatFunc describes a path of the shared tree.
type StatFunc func(ctx context.Context, name string) (api.FileInfo, error)

// FindMounts fails with api.ErrInput unless each mount names a directory of the shared tree.
func FindMounts(ctx context.Context, stat StatFunc, mounts []protocol.Mount) error {
	for _, m := range mounts {
		info, err := stat(ctx, m.Path)
		switch {
		case errors.Is(err, fs.ErrNotExist) && !errors.Is(err, api.ErrUnreachable):
			return fmt.Errorf("%w: cannot mount mesh:%s, which does not exist; create it with: meshnode fs mkdir -p %s",
				api.ErrInput, m.Path, shellword.Quote(m.Path))
		case errors.Is(err, api.ErrNotFolder), err == nil && info.Kind != api.KindFolder:
			return fmt.Errorf("%w: cannot mount mesh:%s, which is not a directory; name a directory, not a file or a link", api.ErrInput, m.Path)
		case err != nil:
			return fmt.Errorf("looking for mesh:%s: %w", m.Path, err)
		}
	}
	return nil
}

// checkMounts rejects the options that contradict a job's mounts.
func checkMounts(s *api.JobSpec) error {
	if len(s.Require.Mounts) == 0 {
		return nil
	}
	isCommand := func(p *api.ProgramSpec) bool {
		return p != nil && (p.Kind == protocol.Exec || p.Kind == protocol.Binary)
	}
	combines := isCommand(s.Combine) || slices.ContainsFunc(s.Stages, func(stage api.StageSpec) bool { return isCommand(stage.Combine) })
	var why string
	switch {
	case !slices.ContainsFunc(s.Programs(), isCommand):
		why = "only commands can use a mount, and this job has none"
	case combines:
		why = "a job with a mount cannot have a command as its combiner, which may run on any node; remove the combiner"
	case s.Policy.Memo:
		why = "a mount can change at any time, so --mount cannot be combined with --memo; pass the files as inputs"
	case s.Policy.Verifies() || s.Mode == protocol.Strict:
		why = "a mount can change at any time, so --mount cannot be combined with --verify, --spot-check or --mode strict; pass the files as inputs"
	case s.Policy.Speculate && s.Require.WritesTree():
		why = "two runs of one command would write the same files, so a mount with :rw cannot be combined with --speculate"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", api.ErrInput, why)
}

// applyMounts states what a job's mounts imply in fields that coordinators of earlier releases obey.
func applyMounts(m *protocol.Manifest) {
	m.Require = m.Require.WithMountLabel()
	if m.Require.WritesTree() {
		m.Policy.NoBackups = true
	}
}
