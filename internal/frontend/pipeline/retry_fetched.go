package pipeline

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/protocol"
)

// A directory that a retry names may hold what the user has fetched from the failed scripts. That is no change of the
// user's, so the retry gets those paths as the job did. Otherwise a script that starts over would find its checkpoint.

// maxNamedFetched bounds the files that the warning of omitFetched names.
const maxNamedFetched = 8

// keepsFile is the target in api.RetrySpec.Links of a path that keeps the job's regular file.
const keepsFile = ""

// omitFetched takes those changes out of the directories of a retry. Named has the local paths that the user has given.
func omitFetched(spec *api.RetrySpec, job protocol.CID, named []string, notify func(Notice)) {
	roots := map[string]bool{}
	for _, local := range named {
		if filepath.IsLocal(local) { // only then are its names the keys of the record
			roots[path.Clean(taskName(local))] = true
		}
	}
	if len(roots) == 0 || len(spec.Folders) == 0 {
		return
	}
	record := dirrecord.Of(".")
	sent, left := record.Sent(job), record.LeftByFailures(job)
	maps.DeleteFunc(left, func(name string, version dirrecord.Version) bool {
		isInFolder := roots["."] && filepath.IsLocal(name) || slices.ContainsFunc(parentsOf(name), func(dir string) bool { return roots[dir] })
		hasUnknownStart := sent == nil && version.Was != nil
		return !isInFolder || roots[name] || hasUnknownStart
	})
	if len(left) == 0 {
		return
	}

	isLeft := func(name string) bool { _, is := left[name]; return is }
	spec.Files = slices.DeleteFunc(spec.Files, func(f api.Replacement) bool { return isLeft(f.Name) })
	maps.DeleteFunc(spec.Links, func(name, _ string) bool { return isLeft(name) })
	dropNewFolders(spec, left, roots)
	keepInputs(spec, left, sent, roots)

	var quoted []string
	for _, name := range slices.Sorted(maps.Keys(left)) {
		quoted = append(quoted, fmt.Sprintf("%q", name))
	}
	notify(FileWarning("the retry does not get the failed run's changes to " + quantity.JoinUpTo(quoted, ", ", maxNamedFetched) +
		"; to send such a file, name it with --file"))
}

func parentsOf(name string) []string { return slices.Collect(merge.Parents(name)) }

// entryNames returns the files and links of a retry.
func entryNames(spec *api.RetrySpec) map[string]bool {
	names := map[string]bool{}
	for _, f := range spec.Files {
		names[path.Clean(f.Name)] = true
	}
	for name := range spec.Links {
		names[name] = true
	}
	return names
}

// dropNewFolders omits the directories that the failed scripts have made for their files, unless the user has added any.
// A program may take an empty directory for a checkpoint.
func dropNewFolders(spec *api.RetrySpec, left dirrecord.Versions, roots map[string]bool) {
	isNew := map[string]bool{}
	for name, version := range left {
		for up, dir := range parentsOf(name) {
			if up+1 < version.New && !roots[dir] {
				isNew[dir] = true
			}
		}
	}
	for name := range entryNames(spec) {
		for dir := range merge.Parents(name) {
			delete(isNew, dir)
		}
	}
	spec.Folders = slices.DeleteFunc(spec.Folders, func(name string) bool {
		return isNew[name] || slices.ContainsFunc(parentsOf(name), func(dir string) bool { return isNew[dir] })
	})
}

// keepInputs lists the inputs that the failed scripts have changed or removed, because a directory loses all others.
func keepInputs(spec *api.RetrySpec, left dirrecord.Versions, sent dirrecord.Inputs, roots map[string]bool) {
	taken := entryNames(spec)
	isFolder := map[string]bool{}
	for _, name := range spec.Folders {
		isFolder[name] = true
	}
	if spec.Links == nil {
		spec.Links = map[string]string{}
	}

	for name, version := range left {
		_, wasSent := sent[name]
		hasPlace := !isFolder[name] && !slices.ContainsFunc(parentsOf(name), func(dir string) bool { return taken[dir] })
		wasFileOrLink := version.Was != nil && !version.Was.Folder
		if !wasSent || !wasFileOrLink || !hasPlace {
			continue
		}
		spec.Links[name] = keepsFile
		if version.Was.Link != nil {
			spec.Links[name] = string(version.Was.Link)
		}
		for dir := range merge.Parents(name) {
			if isFolder[dir] || roots[dir] {
				break
			}
			isFolder[dir] = true
			spec.Folders = append(spec.Folders, dir)
		}
	}
}
