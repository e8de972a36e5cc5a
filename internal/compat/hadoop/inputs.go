package hadoop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/protocol"
)

// filePath parses PATH or PATH#NAME, and returns the path of a shipped file and its name in the
// task's directory.
func filePath(text string) (path, name string, err error) {
	path = text
	if _, err := os.Lstat(text); err != nil { // if the file exists, a # is part of its name
		path, name, _ = strings.Cut(text, "#")
	}
	if path, err = localPath(path); err != nil {
		return "", "", err
	}
	name = cmp.Or(name, filepath.Base(path))
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return "", "", err
	case !info.Mode().IsRegular():
		return "", "", errors.New("it is not a file")
	case name != filepath.Base(name):
		return "", "", fmt.Errorf("%s must be a file name without a directory", name)
	}
	return path, name, nil
}

// localPath converts a file: URI to a path, and rejects remote URIs.
func localPath(text string) (string, error) {
	scheme, rest, found := strings.Cut(text, ":")
	switch {
	case !found || strings.ContainsAny(scheme, "/*?[{"):
		return text, nil
	case scheme == "file":
		if after, host := strings.CutPrefix(rest, "//"); host {
			_, path, _ := strings.Cut(after, "/")
			return "/" + path, nil
		}
		return rest, nil
	case strings.HasPrefix(rest, "//"):
		return "", fmt.Errorf("%s is not on this machine: fetch it first, or name its CID if the mesh has it", text)
	}
	return text, nil
}

// expand returns the files and directories that -input selects.
func (r *Request) expand() ([]string, error) {
	var out []string
	for _, text := range r.inputs {
		found, err := r.inputsOf(text)
		if err != nil {
			return nil, fmt.Errorf("-input %s: %w", text, err)
		}
		out = append(out, found...)
	}
	if len(out) > protocol.MaxInputs {
		return nil, fmt.Errorf("-input selects %d files, but the limit is %d: put them into one directory", len(out), protocol.MaxInputs)
	}
	return out, nil
}

func (r *Request) inputsOf(text string) ([]string, error) {
	if _, err := os.Stat(text); err == nil {
		return r.filesIn(text)
	}
	if _, err := protocol.ParseCID(text); err == nil {
		return []string{text}, nil
	}
	var out []string
	for _, pattern := range splitOutside(text, ',') {
		if strings.HasPrefix(pattern, api.TreePrefix+"/") { // the node expands * and ?
			out = append(out, braces(pattern)...)
			continue
		}
		pattern, err := localPath(pattern)
		if err != nil {
			return nil, err
		}
		matched := 0
		for _, one := range braces(pattern) {
			paths, err := filepath.Glob(localfile.Clean(one))
			if err != nil {
				return nil, fmt.Errorf("the pattern %s: %w", one, err)
			}
			for _, path := range paths {
				if isHidden(path) && !isHidden(one) {
					continue
				}
				matched++
				if err := refuseMatch(one, path); err != nil {
					return nil, err
				}
				files, err := r.filesIn(path)
				if err != nil {
					return nil, err
				}
				out = append(out, files...)
			}
		}
		if matched == 0 {
			return nil, fmt.Errorf("no file matches %s", pattern)
		}
	}
	return out, nil
}

// refuseMatch fails for a credential, unless the pattern is its name.
func refuseMatch(pattern, path string) error {
	if localfile.Clean(pattern) == path {
		return nil
	}
	return credfile.RefuseMatches([]string{path})
}

// isHidden reports whether Hadoop skips a file with this name.
func isHidden(path string) bool {
	name := filepath.Base(path)
	return strings.HasPrefix(name, "_") || strings.HasPrefix(name, ".")
}

// filesIn returns the inputs for a path: the path itself, or the visible files of a directory that
// has hidden ones.
func (r *Request) filesIn(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return []string{path}, err
	}
	root, whole := localfile.Clean(path), true
	var files []string
	err = filepath.WalkDir(root, func(at string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || at == root:
			return err
		case isHidden(at):
			whole = false
			if e.IsDir() {
				return fs.SkipDir
			}
		case e.IsDir() && !r.conf.recursive:
			return subdirectoryError(at)
		case !e.IsDir():
			files = append(files, at)
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case whole:
		return []string{path}, nil
	case len(files) == 0:
		return nil, errAllHidden
	}
	return files, credfile.RefuseMatches(files)
}

var errAllHidden = errors.New("all files are hidden: names that start with _ or . are ignored")

func subdirectoryError(name string) error {
	return fmt.Errorf("%s is a subdirectory: set -D mapreduce.input.fileinputformat.input.dir.recursive=true to read it, or name the files", name)
}

// CheckTree applies Hadoop's rule for subdirectories to the inputs in the shared tree: they are an
// error unless the job is recursive. The node itself skips hidden files.
func (r *Request) CheckTree(ctx context.Context, tree treewalk.Lister) error {
	if r.conf.recursive {
		return nil
	}
	inputs, err := r.expand()
	if err != nil {
		return err
	}
	for _, input := range inputs {
		if pattern, inTree := strings.CutPrefix(input, api.TreePrefix); inTree {
			if err := checkFlat(ctx, tree, pattern); err != nil {
				return fmt.Errorf("-input %s: %w", input, err)
			}
		}
	}
	return nil
}

// checkFlat returns an error if a directory that matches pattern has a visible subdirectory.
func checkFlat(ctx context.Context, tree treewalk.Lister, pattern string) error {
	names, err := treewalk.Match(ctx, tree, pattern)
	if err != nil {
		return err
	}
	for _, name := range names {
		if isHidden(name) && !isHidden(pattern) {
			continue
		}
		info, err := treewalk.Resolve(ctx, tree, name)
		if errors.Is(err, fs.ErrNotExist) || err == nil && info.Kind != api.KindFolder {
			continue // the node skips or reports a dangling link
		} else if err != nil {
			return err
		}
		entries, err := tree.List(ctx, info.Path)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.Kind == api.KindFolder && !isHidden(e.Path) {
				return subdirectoryError(api.TreePrefix + e.Path)
			}
		}
	}
	return nil
}

// splitOutside splits text at a byte, except inside braces.
func splitOutside(text string, at byte) []string {
	var out []string
	depth, start := 0, 0
	for i := range len(text) {
		switch c := text[i]; {
		case c == '{':
			depth++
		case c == '}':
			depth--
		case c == at && depth == 0:
			out, start = append(out, text[start:i]), i+1
		}
	}
	return append(out, text[start:])
}

// braces expands the {a,b} alternatives of a pattern.
func braces(pattern string) []string {
	open := strings.IndexByte(pattern, '{')
	if open < 0 {
		return []string{pattern}
	}
	depth := 0
	for i := open; i < len(pattern); i++ {
		switch pattern[i] {
		case '{':
			depth++
		case '}':
			depth--
		}
		if depth > 0 {
			continue
		}
		var out []string
		for _, choice := range splitOutside(pattern[open+1:i], ',') {
			out = append(out, braces(pattern[:open]+choice+pattern[i+1:])...)
		}
		return out
	}
	return []string{pattern} // an unclosed brace is literal
}
