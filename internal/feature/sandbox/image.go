package sandbox

import (
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// ForImage returns the policy for a command with a Root. It lacks the machine's programs and settings. For a nil
// policy, the result confines nothing, and only gives the helper the namespaces in which it can mount.
func (p *Policy) ForImage() *Policy {
	if p == nil {
		return &Policy{Layers: Layers{Namespaces: true}, Network: true, Image: true, Unconfined: true}
	}
	isReplaced := func(path string) bool { return !pathset.WithinAny(path, []string{"/proc", "/sys"}) }
	c := p.Clone()
	c.Image = true
	c.Read = append(slices.DeleteFunc(slices.Clone(p.Read[:p.defaults]), isReplaced), p.Read[p.defaults:]...)
	c.defaults = 0
	c.Hidden, c.Version = nil, 0
	c.Path, c.Env = "", nil
	return c
}

// LayerDir returns where a helper keeps what it adds to images, given the parent of its commands' directories.
// It must be removed with that parent.
func LayerDir(parent string) string {
	return filepath.Join(filepath.Dir(parent), "layer-"+filepath.Base(parent))
}

// Confines reports whether the policy restricts its command. A nil policy does not.
func (p *Policy) Confines() bool { return p != nil && !p.Unconfined }

// MayRead reports whether the command may read a path without links. With a nil policy it may.
func (p *Policy) MayRead(path string) bool { return !p.Confines() || p.readable(path) }

// HasUsers reports whether the command can switch users. Without a supervisor, it could give away the owner's files.
func (p *Policy) HasUsers() bool {
	hasImage := p != nil && p.Image
	return hasImage && p.Layers.Users && p.Layers.Supervisor
}
