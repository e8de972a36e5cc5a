package bundle

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/location"
)

// Fetch stores the files of a URL in the mesh, and returns them by their paths from the working directory.
type Fetch func(url string) (map[string]api.FileInfo, error)

// fetch adds the files that a URL selects. Like globTree, it only notes the name if nothing can be shared.
func (r *Rules) fetch(url string, files map[string]api.FileInfo) error {
	if r.Fetch == nil {
		return location.Check(url)
	}
	if r.Sharer == nil || r.DryRun {
		files[location.Redact(url)] = api.FileInfo{}
		return nil
	}
	fetched, err := r.Fetch(url)
	if err != nil {
		return err
	}
	return addStored(files, fetched)
}

// addStored adds files that are in the mesh, unless they would replace others.
func addStored(files, more map[string]api.FileInfo) error {
	for name, f := range more {
		if old, taken := files[name]; taken && old.CID != f.CID {
			return fmt.Errorf("the command would see two different files as %q; to keep their directories apart, "+
				"write /./ before them, or store the files under two names with meshnode put", name)
		}
		files[name] = f
	}
	return nil
}
