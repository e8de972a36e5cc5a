package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/environments/envsetup"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// An ImageProvider returns the root directory of a job's commands. It stays on the disk until release is called.
type ImageProvider func(ctx context.Context, w *task.Work, img *api.Image) (root *command.Image, release func(), err error)

// provideImage calls the ImageProvider. The root is nil if the job has no image.
func (c *commandLaunch) provideImage(ctx context.Context) (root *command.Image, release func(), err error) {
	img, err := image.Of(c.manifest)
	switch {
	case err != nil:
		return nil, nil, (&task.Failed{Kind: protocol.FailLoad, Text: err.Error()}).Because(err)
	case img == nil:
		return nil, func() {}, nil
	case c.host.Images == nil:
		return nil, nil, ImageUnavailable(img, errors.New("this node runs no images"))
	}
	return c.host.Images(ctx, c.Work, img)
}

// ImageUnavailable returns the failure with which a node leaves a job with an image to other nodes.
func ImageUnavailable(img *api.Image, err error) *task.Failed {
	text := fmt.Sprintf("cannot provide the image %s: %v", img.Reference, err)
	return (&task.Failed{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: text}).Because(err)
}

// provideEnvironments provides what one of a program's files describes, and returns the other files.
func (c *commandLaunch) provideEnvironments(
	ctx context.Context, files []subprocess.File, root *command.Image,
) (_ *envsetup.Environments, others []subprocess.File, err error) {
	at := slices.IndexFunc(files, func(f subprocess.File) bool { return f.Name == envspec.FileName })
	if at < 0 {
		return &envsetup.Environments{}, files, nil
	}

	h := c.host
	provided, err := h.Environments.Provide(ctx, files[at].Path, envsetup.Task{
		Job: c.Work.Job, Sandbox: h.Tenants.NameOf(c.owner), Image: root, Reporter: c.Work,
		Start: h.Tenants.Guard(h.Children.Run, c.owner),
		Base:  subprocess.Run{Limits: c.manifest.Limits, Env: c.withNode(c.JobEnv()), Redact: c.Secrets()},
	})
	if missing, is := errors.AsType[*envsetup.MissingError](err); is {
		return nil, nil, task.Lost(missing.Set, missing.Cause)
	}
	return provided, slices.Delete(files, at, at+1), err
}
