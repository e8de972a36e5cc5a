package result

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// InBucket reports whether the destination is an s3:// URL.
func (o Output) InBucket() bool { return location.IsRemote(o.Path) }

// CheckBucket applies the rules of Check to a destination in a bucket.
func (o Output) CheckBucket(ctx context.Context) error {
	if !o.InBucket() {
		return nil
	}
	to, err := o.Remote.Target(o.Path)
	if err != nil {
		return err
	}
	if o.Parts {
		if err := to.CheckNew(ctx); errors.Is(err, fs.ErrExist) {
			return cause.WithHint(err, "name a new prefix; nothing was overwritten")
		} else if err != nil {
			return err
		}
		return to.Join(partName(0)).CheckWritable(ctx)
	}
	if !to.IsDir {
		if err := to.CheckWritable(ctx); err != nil {
			return err
		}
		to.IsDir, _ = to.HasObjects(ctx) // writing needs no right to list
	}
	if to.IsDir {
		return cause.WithHint(fmt.Errorf("%s is a folder", to), "name an object; to create a folder of parts, use --out NEW/ or job result --parts")
	}
	return nil
}

func partName(index int) string { return fmt.Sprintf("part-%05d", index) }

// uploadPlain writes the result of an ordinary job to a bucket.
func (o Output) uploadPlain(ctx context.Context, c *localapi.Client, job protocol.CID) (provisional bool, err error) {
	if !o.Parts {
		err = o.uploadPieces(ctx, func(open openFunc) error {
			w, err := open(0)
			if err == nil {
				provisional, err = c.Result(ctx, job, w)
			}
			return err
		})
		return provisional, err
	}
	st, err := c.JobStatus(ctx, job)
	if err != nil {
		return false, err
	}
	parts, err := c.Parts(ctx, job)
	if err != nil {
		return false, err
	}
	return st.State == protocol.StateProvisional, o.uploadPieces(ctx, func(open openFunc) error {
		for i, part := range parts {
			w, err := open(i)
			if err == nil {
				err = c.Cat(ctx, part, w)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// uploadPieces is writePieces for a bucket.
func (o Output) uploadPieces(ctx context.Context, write func(openFunc) error) error {
	to, err := o.Remote.Target(o.Path)
	if err != nil {
		return err
	}
	show := progress.New(os.Stderr, "uploading")
	defer show.Close()
	counter := progress.Writer(io.Discard, show.Bytes)
	if o.Parts {
		return (&partUploader{ctx: ctx, dir: to, counter: counter}).run(write)
	}
	u := to.Create(ctx, true)
	if err = write(func(int) (io.Writer, error) { return io.MultiWriter(u, counter), nil }); err == nil {
		err = u.Commit()
	}
	return errors.Join(err, u.Close())
}

// partUploader writes a new directory of parts. Some of them could pass for the result, so after a failure it
// removes those that it has written.
type partUploader struct {
	ctx     context.Context // stored because an openFunc takes no context
	dir     remote.Target
	counter io.Writer

	current *remote.Upload // nil between two parts
	target  remote.Target  // of current
	written []remote.Target
}

func (p *partUploader) run(write func(openFunc) error) error {
	err := write(p.open)
	if err == nil {
		err = p.commit()
	}
	if err == nil {
		return nil
	}
	if p.current != nil {
		err = errors.Join(err, p.current.Close())
	}
	for _, part := range p.written {
		if left := part.Remove(p.ctx); left != nil {
			return fmt.Errorf("%w\n%s holds only some of the parts, which could not be removed: %s", err, p.dir, left.Error())
		}
	}
	return err
}

func (p *partUploader) open(index int) (io.Writer, error) {
	if err := p.commit(); err != nil {
		return nil, err
	}
	p.target = p.dir.Join(partName(index))
	p.current = p.target.Create(p.ctx, false)
	return io.MultiWriter(p.current, p.counter), nil
}

func (p *partUploader) commit() error {
	u := p.current
	if u == nil {
		return nil
	}
	p.current = nil
	err := u.Commit()
	if err == nil {
		p.written = append(p.written, p.target)
	}
	return errors.Join(err, u.Close())
}

// uploadFiles copies the files of a local directory to o.Files in a bucket. A link to one of them becomes a copy.
func (o Output) uploadFiles(ctx context.Context, local string) error {
	to, err := o.Remote.Target(o.Files)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(local)
	if err != nil {
		return err
	}
	defer root.Close()
	var files []remote.File
	err = fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files = append(files, localFile(root, name))
		}
		return err
	})
	if err != nil {
		return err
	}
	show := progress.New(os.Stderr, "uploading")
	defer show.Close()
	if _, err = to.PutAll(ctx, files, o.Force, show.Bytes); errors.Is(err, fs.ErrExist) {
		return cause.WithHint(err, "add --force to replace existing objects, or name another prefix")
	}
	return err
}

func localFile(root *os.Root, name string) remote.File {
	info, err := root.Stat(name)
	if err != nil || !info.Mode().IsRegular() { // a link to a directory or to nothing
		return remote.File{Name: name}
	}
	return remote.File{Name: name, Size: info.Size(), Fill: func(_ context.Context, w io.Writer) error {
		f, err := root.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(w, f)
		return err
	}}
}
