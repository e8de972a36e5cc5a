package result

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// withReceiver calls fetch with the receiver for o.Files, or with nil if that is empty. The workers chose
// the names of the files, so without o.Force they replace only the inputs that the commands had, with a backup.
func (o Output) withReceiver(
	ctx context.Context, c *localapi.Client, st api.JobStatus, stderr io.Writer, fetch func(*receive.Receiver) error,
) error {
	if o.Files == "" {
		return fetch(nil)
	}
	self, err := c.Status(ctx)
	if err != nil {
		return err
	}
	attempts, own := sent.Attempts(ctx, c, st, self.ID)
	files := &receive.Receiver{Dir: o.Files, Existing: receive.Refuse, Own: own}
	if o.Force {
		files.Existing = receive.Replace
	}
	if !o.HasLocalFiles() {
		return o.receiveAndUpload(ctx, c, files, stderr, fetch)
	}

	if o.DryRun {
		scratch, err := os.MkdirTemp("", "meshnode-files-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch)
		files.DryRun(scratch)
	} else if err := os.MkdirAll(o.Files, 0o777); err != nil {
		return err
	}
	files.Memory = receive.Recall(o.Files, attempts)
	files.CanFetch = sent.CanFetch(ctx, c)
	err = fetch(files)
	files.Finish()
	files.Report(stderr)

	changes := files.Changes()
	if err != nil && len(changes) == 0 {
		return err
	}
	if o.List != nil {
		err = cmp.Or(err, o.List(changes))
	}
	fmt.Fprintln(stderr, "meshnode: "+o.summary(changes))
	return cmp.Or(err, files.Err())
}

// HasLocalFiles reports whether o.Files is a local directory, which need not exist.
func (o Output) HasLocalFiles() bool {
	return o.Files != "" && !bundle.InTree(o.Files) && !location.IsRemote(o.Files)
}

// receiveAndUpload is withReceiver for a directory in the shared tree or in a bucket.
func (o Output) receiveAndUpload(
	ctx context.Context, c *localapi.Client, files *receive.Receiver, stderr io.Writer, fetch func(*receive.Receiver) error,
) (err error) {
	if files.Dir, err = os.MkdirTemp("", "meshnode-files-"); err != nil {
		return err
	}
	defer os.RemoveAll(files.Dir)
	if err := fetch(files); err != nil {
		return err
	}
	var report strings.Builder
	files.Report(&report)
	fmt.Fprint(stderr, strings.ReplaceAll(report.String(), files.Dir, termtext.Printable(strings.TrimRight(o.Files, "/"))))

	if location.IsRemote(o.Files) {
		err = o.uploadFiles(ctx, files.Dir)
	} else {
		err = o.putFiles(ctx, c, files.Dir)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(stderr, "meshnode: "+o.summary(files.Changes()))
	return files.Err()
}

// putFiles copies the entries of a local directory to o.Files in the shared tree.
func (o Output) putFiles(ctx context.Context, c *localapi.Client, local string) error {
	dir := strings.TrimPrefix(o.Files, api.TreePrefix)
	options := api.PutOptions{Force: o.Force, KeepLink: true, WithCredentials: true} // every member can read a result already
	entries, err := os.ReadDir(local)
	if err == nil {
		err = c.Tree().Mkdir(ctx, dir, 0o755, true)
	}
	for i := 0; err == nil && i < len(entries); i++ {
		name := entries[i].Name()
		_, err = c.Tree().Put(ctx, filepath.Join(local, name), path.Join(dir, name), options, nil)
	}
	if errors.Is(err, fs.ErrExist) {
		return cause.WithHint(pathcheck.Simplify(err), "add --force to replace existing files, or name another directory")
	}
	return pathcheck.Simplify(err)
}

func createIn(files *receive.Receiver, f shellcmd.File, known receive.Sent) (io.WriteCloser, error) {
	return files.Merge(f, filepath.Join(files.Dir, filepath.FromSlash(f.Name)), known)
}

// fetchLeftovers writes the files that a job's scripts did not return.
func fetchLeftovers(ctx context.Context, c *localapi.Client, job protocol.CID, files *receive.Receiver) error {
	reports, stop := Pipe(func(w io.Writer) error { return route.Leftovers.Call(ctx, c, job, w) })
	defer stop()
	count := 0
	var dropped []string
	for {
		end, err := shellcmd.ReadReport(reports, shellcmd.Sink{File: func(f shellcmd.File) (io.WriteCloser, error) {
			count++
			return createIn(files, f, receive.Sent{})
		}})
		switch {
		case err == nil:
			dropped = append(dropped, end.Left...)
			continue
		case err != io.EOF: // ReadReport does not wrap it
			return render.FetchNames(ctx, c).ReplaceInError(err)
		case count == 0 && len(dropped) == 0:
			return cause.WithHint(fmt.Errorf("no worker has files that job %s did not return", job),
				"they are kept for three days after a script of meshnode submit has ended, unless its job has secrets")
		case len(dropped) > 0:
			return fmt.Errorf("fetched %s, but the workers could not keep others, such as %s", quantity.Count(count, "file"), termtext.Printable(dropped[0]))
		}
		return nil
	}
}
