package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// fileInError matches an input file in a failure message. Nodes know files only by CID.
var fileInError = regexp.MustCompile(`file (baf[a-z2-7]{56})`)

// maxSearched bounds the bytes hashed to identify a file.
const maxSearched = 4 << 30

// NameInError adds the local path to an error that refers to an input file by CID.
func NameInError(ctx context.Context, err error, inputs []*[]string) error {
	if err == nil {
		return nil
	}
	found := fileInError.FindStringSubmatch(err.Error())
	if found == nil {
		return err
	}
	left := int64(maxSearched)
	for _, list := range inputs {
		for _, in := range *list {
			if in == Stdin || localapi.IsCID(in) {
				continue
			}
			name := fileOf(ctx, in, found[1], &left)
			if name != "" && !strings.Contains(err.Error(), filepath.Base(name)) {
				return fmt.Errorf("%w\nthat file is %s", err, name)
			}
		}
	}
	return err
}

// fileOf returns the path of the file at or below in that has the given CID, or "".
func fileOf(ctx context.Context, in, cid string, left *int64) (name string) {
	if real, err := filepath.EvalSymlinks(in); err == nil {
		in = real
	}
	_ = filepath.WalkDir(in, func(path string, e fs.DirEntry, err error) error { // unreadable files are skipped
		if err != nil || !e.Type().IsRegular() {
			return nil
		}
		f, err := os.Open(path)
		if err != nil {
			return nil
		}
		defer f.Close()
		root, size, err := unixfs.Write(ctx, dag.AdderFor(dag.Discard), io.LimitReader(f, *left+1))
		if *left -= size; err != nil || *left < 0 {
			return errors.New("search limit reached")
		}
		if root.String() == cid {
			name = path
			return fs.SkipAll
		}
		return nil
	})
	return name
}
