package submit

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// maxScript is the size of the largest accompanying file that is searched for the name of an input.
const maxScript = 256 << 10

// mayStartEarly reports whether a job may run before its commit. This node must be able to coordinate
// it. A job that may not repeat a task, or that is expected to outlive the caller, gains too little to
// risk it.
func (s *Service) mayStartEarly(spec *api.JobSpec) bool {
	outlivesCaller := !spec.Attached || spec.Kind().Traits().Standing || len(spec.After) > 0
	hasImage := spec.Image != nil // each worker would fetch all of it from this node
	if spec.Policy.Once || outlivesCaller || hasImage {
		return false
	}
	return slices.Contains(s.Cluster.Storing(), s.Cluster.ID())
}

// decideStart sets m.Early, and b.relayed. The manifest must have all its roots.
func (b *builder) decideStart(ctx context.Context, m *protocol.Manifest) {
	isScript := m.Traits().Scripts
	if !b.early || isScript && !scriptMayStartEarly(m) {
		return
	}
	if _, inline := b.Replicas.Inline(ctx, m.Closure()); inline { // the commit takes a few round trips
		return
	}
	b.relayed = b.needsUpload(ctx, m)
	m.Early = b.relayed || !isScript
}

// scriptMayStartEarly reports whether a job is one script that starts now, on one node. Such a job can finish without
// its submitter as soon as it runs.
func scriptMayStartEarly(m *protocol.Manifest) bool {
	isSingle := m.Stages[0].Tasks == 1 && m.Ranks.Nodes == 0
	return isSingle && m.Schedule.Begin.IsZero()
}

// readsInPlace reports whether an early job can read a local file without a copy of its own. It cannot
// if its commands fetch the file as its content or record, or may overwrite it.
//
// Tasks run in directories of their own, so they reach the file only by a path that has its name after
// a slash. If a program builds that path in another way, the job fails and says that its input changed.
func readsInPlace(spec *api.JobSpec, path string) bool {
	if path == spec.Record || slices.Contains(spec.Content, path) || disk.IsServed(path) {
		return false
	}
	mention := regexp.MustCompile(`/["']?` + regexp.QuoteMeta(strings.ToValidUTF8(filepath.Base(path), "\uFFFD")) + `($|[^\w.-])`)
	runsCommand := false
	for _, p := range spec.Programs() {
		if p.Errands || mention.MatchString(p.Command) {
			return false
		}
		runsCommand = runsCommand || p.Kind == protocol.Exec
	}
	inScript := func(file string) bool {
		if info, err := os.Stat(file); err != nil || info.Size() > maxScript {
			return false
		}
		text, _ := os.ReadFile(file) // it has been imported, so an error has been reported
		return mention.Match(text)
	}
	return !runsCommand || !slices.ContainsFunc(spec.Env, mention.MatchString) && !slices.ContainsFunc(spec.Files, inScript)
}
