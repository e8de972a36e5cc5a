package batch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/images/imagecache"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// localImage unpacks a task's image into the cache of this machine's node. It returns nil for a nil image.
func localImage(ctx context.Context, c *localapi.Client, img *api.Image, nodeDir string) (_ *command.Image, release func(), err error) {
	if img == nil {
		return nil, func() {}, nil
	}
	p := image.Platform(img, runtime.GOARCH)
	if p == nil || runtime.GOOS != "linux" {
		err := fmt.Errorf("the job's image %s cannot run on this machine, which is %s/%s", termtext.Printable(img.Reference), runtime.GOOS, runtime.GOARCH)
		return nil, nil, cause.WithHint(err, "open a shell in it on a node with: meshnode shell --image IMAGE")
	}
	open := func(ctx context.Context, l api.ImageLayer) (io.ReadCloser, error) {
		r, w := io.Pipe()
		go func() { w.CloseWithError(c.Cat(ctx, l.CID, w)) }()
		return r, nil
	}
	root, release, err := imagecache.New(imagecache.Config{NodeDir: nodeDir}).Provide(ctx, img.Reference, p.Layers, open)
	if err != nil {
		return nil, nil, fmt.Errorf("unpacking the image %s: %w", termtext.Printable(img.Reference), err)
	}
	process := image.ProcessOf(p)
	return &command.Image{
		Root: root, Name: img.Reference, Digest: img.Digest, Env: p.Env,
		Entrypoint: p.Entrypoint, Cmd: p.Cmd, WorkDir: p.WorkDir,
		User: process.User, StopSignal: process.StopSignal,
	}, release, nil
}

// interactiveShell returns the user's shell, or the best one of an image if that is not nil.
func interactiveShell(img *command.Image) string {
	if img == nil {
		return cmp.Or(os.Getenv("SHELL"), "sh")
	}
	bash, _ := img.FindShell("bash") // it is "" if there is none
	return cmp.Or(bash, "sh")
}
