package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/jobs/pull"
	"github.com/meshnode/meshnode/internal/cli/oci"
	"github.com/meshnode/meshnode/protocol"
)

// imageOption holds the flags --image, --entrypoint and --pull-again.
type imageOption struct {
	text       string
	entryPoint bool
	again      bool
	ref        oci.Reference // set by parse
}

func (o *imageOption) register(f *pflag.FlagSet) {
	f.StringVar(&o.text, "image", "", "run in this container `IMAGE`, such as python:3.13; see docs/reference/images.md")
	f.BoolVar(&o.entryPoint, "entrypoint", false, "pass the command to the entry point of --image, as docker run does")
	f.BoolVar(&o.again, "pull-again", false, "pull all layers of --image, and replace the mesh's copy")
}

// parse reports whether --image was given.
func (o *imageOption) parse(x *invocation) (given bool, err error) {
	if !x.changed("image") {
		return false, nil
	}
	if o.ref, err = oci.Parse(o.text); err != nil {
		return true, fmt.Errorf("--image: %w", err)
	}
	return true, nil
}

// provider returns the image of a flag that was given. The caller must close it.
func (o *imageOption) provider(x *invocation) imageProvider {
	puller := pull.New(o.ref, &x.remote, os.Stderr)
	puller.Again = o.again
	return imageProvider{puller, x}
}

// imageProvider pulls an image through the node of a command. It implements plan.Image and pipeline.Image.
type imageProvider struct {
	*pull.Puller
	x *invocation
}

// CheckNodes refuses a job that no member could run, before its files are stored.
func (p imageProvider) CheckNodes(ctx context.Context, need protocol.Require) error {
	if err := p.x.connect(); err != nil {
		return err
	}
	_, err := pull.Architectures(ctx, p.x.node, need)
	return err
}

// Store must follow CheckNodes.
func (p imageProvider) Store(ctx context.Context, need protocol.Require) (*api.Image, error) {
	return p.Puller.Store(ctx, p.x.node, need)
}
