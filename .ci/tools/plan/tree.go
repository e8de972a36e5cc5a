package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

const module = "github.com/meshnode/meshnode/"

// tree is the repository. Files and packages are named by their paths from its root.
type tree struct {
	files    fs.FS
	packages map[string]*goPackage
}

// goPackage is a package as go list describes it with the e2e tag.
type goPackage struct {
	ImportPath   string
	EmbedFiles   []string
	Deps         []string
	TestImports  []string
	XTestImports []string
}

func loadTree(root string) (*tree, error) {
	// With -e, a package that does not compile is listed too, so that its checks report the error.
	list := exec.Command("go", "list", "-e", "-tags", "e2e", "-json=ImportPath,EmbedFiles,Deps,TestImports,XTestImports", "./...")
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("listing the packages: %w", err)
	}

	t := &tree{files: os.DirFS(root), packages: map[string]*goPackage{}}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := new(goPackage)
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("reading the list of packages: %w", err)
		}
		t.packages[strings.TrimPrefix(p.ImportPath, module)] = p
	}
	return t, nil
}

// owner returns the package to which a file belongs, or "". The package of a deleted file may be gone too.
func (t *tree) owner(file string) string {
	if isGo(file) {
		return path.Dir(file)
	}
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if t.packages[dir] != nil {
			return dir
		}
	}
	return ""
}

// isCompiled reports whether a file becomes a part of its package. A deleted file may have been embedded.
func (t *tree) isCompiled(file string) bool {
	dir := t.owner(file)
	switch {
	case dir == "" || isTestData(file):
		return false
	case isGo(file):
		return !strings.HasSuffix(file, "_test.go")
	}
	return !t.exists(file) || slices.Contains(t.packages[dir].EmbedFiles, strings.TrimPrefix(file, dir+"/"))
}

func isTestData(file string) bool { return strings.Contains(file, "/testdata/") }

func isGo(file string) bool { return path.Ext(file) == ".go" && !isTestData(file) }

// links reports whether the package dir is the package target, or depends on it.
func (t *tree) links(dir, target string) bool {
	p := t.packages[dir]
	return dir == target || p != nil && slices.Contains(p.Deps, module+target)
}

// dependents returns the packages that link a package, or whose tests do.
func (t *tree) dependents(target string) []string {
	linksTarget := func(importPath string) bool {
		dir, isOurs := strings.CutPrefix(importPath, module)
		return isOurs && t.links(dir, target)
	}
	var out []string
	for dir, p := range t.packages {
		if t.links(dir, target) || slices.ContainsFunc(slices.Concat(p.TestImports, p.XTestImports), linksTarget) {
			out = append(out, dir)
		}
	}
	return out
}

func (t *tree) exists(file string) bool {
	_, err := fs.Stat(t.files, file)
	return err == nil
}

// glob returns the files below dir that match any of the patterns, which spaces separate.
func (t *tree) glob(dir, patterns string) []string {
	var out []string
	for pattern := range strings.FieldsSeq(patterns) {
		found, _ := fs.Glob(t.files, path.Join(dir, pattern)) // TestAreasAreCurrent rejects a malformed pattern
		out = append(out, found...)
	}
	return out
}

// text returns the content of a file, or "" if it has been deleted.
func (t *tree) text(file string) string {
	content, _ := fs.ReadFile(t.files, file)
	return string(content)
}

func (t *tree) hasE2ETag(file string) bool { return strings.HasPrefix(t.text(file), "//go:build e2e") }
