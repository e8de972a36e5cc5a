// Package result writes a job's result to standard output, a file, a directory of parts, a bucket or the
// shared tree. It also handles partial results and the reports of meshnode each.
//
// An [Output] is safe for concurrent use once it is configured.
package result

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// Output is the destination of a job's result: standard output, a file, or a new directory of parts.
type Output struct {
	Path    string // "" for standard output
	Parts   bool   // write a directory of part-00000, ...
	Partial bool   // accept the finished tasks of a failed or cancelled job
	Files   string // directory for the files that commands of each returned; "" discards them
	Force   bool   // those files replace existing ones
	Run     string // of a schedule: a number, or "" for the latest; with Node, a task of any job
	Node    string // selects the run of a task on this node, instead of the one that counts
	// Leftovers selects the files that scripts did not return, instead of the result.
	Leftovers bool
	// Checkpoint selects the files of a task's newest checkpoint, instead of the result.
	Checkpoint bool
	Remote     *remote.Client // needed if Path or Files is a URL

	// The rest needs Files to be local; see HasLocalFiles.
	DryRun bool                        // Files stays as it is
	List   func(receive.Changes) error // if set, it gets what has happened in Files, or would have
}

// PartsIfSlash treats a path that ends in "/" as a new directory of parts.
func (o *Output) PartsIfSlash() {
	if path, slash := strings.CutSuffix(o.Path, "/"); slash && path != "" {
		o.Path, o.Parts = path, true
	}
}

// Check validates a local destination, so that a mistake is found before the job runs.
func (o Output) Check() error {
	if info, err := os.Stat(o.Files); err == nil && !info.IsDir() {
		return fmt.Errorf("--files takes a directory, and %s is a file", o.Files)
	}
	if _, inTree := o.InTree(); inTree || o.InBucket() {
		return nil // CheckTree or CheckBucket validates it
	}
	switch {
	case o.Path == "":
		return nil
	case o.Parts:
		return pathcheck.IsNew(o.Path)
	}
	info, err := os.Stat(o.Path)
	if err == nil && info.IsDir() {
		return cause.WithHint(fmt.Errorf("%s is a folder", o.Path), "name a file; to create a folder of parts, use --out NEW/ or job result --parts")
	}
	if err := pathcheck.ParentExists(o.Path); err != nil {
		return err
	}
	return checkWritable(o.Path)
}

// InTree returns the destination's path in the shared tree, if it is there. A local directory named
// "mesh:" takes precedence.
func (o Output) InTree() (name string, is bool) {
	name, is = strings.CutPrefix(o.Path, api.TreePrefix)
	return name, is && strings.HasPrefix(name, "/") && pathcheck.ParentExists(o.Path) != nil
}

// CheckTree validates a destination in the shared tree.
func (o Output) CheckTree(ctx context.Context, c *localapi.Client) error {
	name, inTree := o.InTree()
	if !inTree {
		return nil
	}
	switch info, err := c.Tree().Stat(ctx, name); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return pathcheck.Simplify(err)
	case o.Parts:
		return cause.WithHint(fmt.Errorf("%s already exists", o.Path), "name a new folder; nothing was overwritten")
	case info.Kind == api.KindFolder:
		return cause.WithHint(fmt.Errorf("%s is a folder", o.Path), "name a file in it; to create a folder of parts, use --out NEW/ or job result --parts")
	default:
		return nil
	}
	info, err := c.Tree().Stat(ctx, path.Dir(name))
	if err == nil && info.Kind != api.KindFolder {
		err = &fs.PathError{Op: "open", Path: info.Path, Err: api.ErrNotFolder}
	}
	return pathcheck.Simplify(pathcheck.HintMissingParent(err, name))
}

// Available reports whether a job has a provisional or final result.
func Available(st api.JobStatus) bool {
	return st.State == protocol.StateProvisional || st.State == protocol.StateFinal
}

// FetchPlain writes the result of an ordinary job.
func (o Output) FetchPlain(ctx context.Context, c *localapi.Client, job protocol.CID, stdout, stderr io.Writer) error {
	provisional, err := o.write(ctx, c, job, stdout)
	switch {
	case errors.Is(err, api.ErrNotFinished):
		return cause.WithHint(err, "wait for it with: meshnode job wait "+job.String())
	case errors.Is(err, api.ErrJobFailed):
		return cause.WithHint(render.FetchNames(ctx, c).ReplaceInError(err), "see what happened with: meshnode job logs "+
			job.String()+", and get the output of the finished tasks with: meshnode job result "+job.String()+" --partial")
	case err != nil:
		return err
	}
	warnProvisional(stderr, provisional)
	return nil
}

func warnProvisional(stderr io.Writer, provisional bool) {
	if provisional {
		fmt.Fprintln(stderr, "meshnode: warning: the job is still finishing: its result is not fully replicated yet")
	}
}

func (o Output) write(ctx context.Context, c *localapi.Client, job protocol.CID, stdout io.Writer) (provisional bool, err error) {
	name, inTree := o.InTree()
	switch {
	case o.Path == "":
		return c.Result(ctx, job, stdout)
	case inTree:
		provisional, err = c.Tree().NameResult(ctx, job, name, o.Parts)
		return provisional, pathcheck.Simplify(pathcheck.HintMissingParent(err, name))
	case o.InBucket():
		return o.uploadPlain(ctx, c, job)
	case o.Parts:
		return c.ResultParts(ctx, job, o.Path)
	}
	err = WriteFile(o.Path, func(w io.Writer) error {
		provisional, err = c.Result(ctx, job, w)
		return err
	})
	return provisional, err
}

// CheckLocal returns an error unless a local file can be written at path.
func CheckLocal(path string) error {
	o := Output{Path: path}
	if name, inTree := o.InTree(); inTree {
		return cause.WithHint(fmt.Errorf("%s: the output must be a local file", path),
			"to store it in the shared tree, use a pipe: ... | meshnode put - "+shellword.Path(name))
	}
	return o.Check()
}
