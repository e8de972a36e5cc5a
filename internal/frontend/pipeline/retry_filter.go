package pipeline

import (
	"fmt"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// maxNamedPrivate bounds the entries that a warning of a retry names.
const maxNamedPrivate = 8

// retryFilter keeps a retry from sending, in a directory, what its project has withheld. Any other job got its
// directories whole, so its retry does too, with a warning.
type retryFilter struct {
	isProject bool
	omits     func(local string) bool // set by load for a project
	private   []string                // the quoted entries that withholds has found
}

// load must precede withholds. It scans the project, which only a directory among the files calls for.
func (f *retryFilter) load() (err error) {
	if f.isProject && f.omits == nil {
		f.omits, err = project.NeverSent()
	}
	return err
}

// withholds reports whether an entry of a directory stays behind.
func (f *retryFilter) withholds(local string) bool {
	isOmitted := f.isProject && f.omits(local)
	if !isOmitted && !project.MayHoldCredentials(local) {
		return false
	}
	f.private = append(f.private, fmt.Sprintf("%q", local))
	return f.isProject
}

func (f *retryFilter) report(notify func(Notice)) {
	if len(f.private) == 0 {
		return
	}
	names := quantity.JoinUpTo(f.private, ", ", maxNamedPrivate)
	if f.isProject {
		notify(FileWarning("the retry of a project does not send " + names + "; if the job needs one, name it with --file"))
		return
	}
	notify(FileWarning("every member of the mesh can read the files that are sent, including " + names + ", which may hold credentials"))
}
