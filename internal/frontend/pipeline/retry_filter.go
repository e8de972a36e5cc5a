package pipeline

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// maxNamedPrivate bounds the entries that a warning of a retry names.
const maxNamedPrivate = 8

// retryFilter keeps a retry from sending the credentials in a directory, or what else its project has withheld.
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
	isOmitted := f.isProject && (f.omits(local) || filepath.Base(local) == project.GitDir)
	if !isOmitted && !isCredential(local) {
		return false
	}
	f.private = append(f.private, fmt.Sprintf("%q", local))
	return true
}

// isCredential reports whether a local entry is a credential. A node's key is not, because it fails the retry.
func isCredential(local string) bool {
	info, err := os.Stat(local)
	return err == nil && credfile.Reason(local, info) != "" && !datadir.IsKey(local)
}

func (f *retryFilter) report(notify func(Notice)) {
	if len(f.private) == 0 {
		return
	}
	names := quantity.JoinUpTo(f.private, ", ", maxNamedPrivate)
	notify(FileWarning("the retry does not send " + names + "; if the job needs one, name it with --file"))
}
