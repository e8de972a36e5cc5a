//go:build linux && (amd64 || arm64)

package sandbox

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// imageProbe names the conditions under which commands have been found to run in images.
type imageProbe struct {
	device   uint64
	confined bool
}

// passedProbes holds each imageProbe that has succeeded, because a process may start many nodes.
var passedProbes sync.Map

// ProbeImages returns why commands whose directories are below dir cannot run in images, and what would allow
// that, or nil. It builds the root directory for an empty image.
func ProbeImages(dir string, confined bool) error {
	if lacksMountCalls() {
		return errors.New("it needs Linux 5.12 or later")
	}
	var st syscall.Stat_t
	dir, err := Resolve(dir)
	if err = cmp.Or(err, syscall.Stat(dir, &st)); err != nil {
		return err
	}
	probe := imageProbe{st.Dev, confined}
	if _, passed := passedProbes.Load(probe); passed {
		return nil
	}
	attr := StageAttributes(nil)
	if confined {
		layers, err := Probe()
		if err != nil {
			return err
		}
		if !layers.Namespaces {
			return errors.New("it needs namespaces, but " + layers.NoNamespaces)
		}
		attr = &syscall.SysProcAttr{}
		(&Policy{Layers: layers, Network: true}).Isolate(attr)
	}
	staging := filepath.Join(dir, "image-probe")
	l := &rootfs.Layout{Staging: staging, Root: &rootfs.Root{Image: filepath.Join(staging, "empty"), Home: "/"}}
	l.Places = []rootfs.Place{{Path: "/srv/place"}}    // shows whether the image's directories can be written
	defer func() { _ = filetree.RemoveAll(staging) }() // the next probe tries again
	if err := errors.Join(filetree.RemoveAll(staging), os.MkdirAll(filepath.Join(l.Root.Image, "srv"), 0o700)); err != nil {
		return err
	}
	stage, placement, err := startStage(&exec.Cmd{Dir: "/"}, l, attr)
	if err != nil {
		return err
	}
	_ = stage.Wait() // it has no program to run
	if len(placement.Refused) > 0 {
		return errors.New("an overlay in its directory cannot be written, because " + placement.Refused[0].Reason +
			"; start it with a --dir on a local file system and without the setgid bit")
	}
	passedProbes.Store(probe, true)
	return nil
}
