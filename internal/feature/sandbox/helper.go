//go:build linux && (amd64 || arm64)

package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
	"github.com/meshnode/meshnode/internal/feature/sandbox/sysv"
)

// Helper is what the process that opens boxes keeps between commands. The zero value is ready to use. The
// process must have been started with the attributes of [Policy.Isolate].
//
// A directory with a hidden descendant, such as /etc, takes hundreds of rules or mounts. The helper therefore
// lists its entries once for each version of the policy, and mounts them once in a view that commands copy.
type Helper struct {
	version   uint64
	parts     map[string][]string // for a readable path, the result of without
	dir       string              // holds the views; "" until the namespaces are set up
	split     *rootfs.View        // has the parts of the paths that have hidden descendants
	users     []rootfs.Mount      // replaces the password database, if commands can read that
	terminals string              // the directory of the commands' terminals; "" if they cannot have any
	// base has the read-only mounts of the last command, which the next one usually shares.
	base       *rootfs.View
	baseMounts []mountedFile
	layer      overlay.Layer // takes the place of the base for commands with an image

	spareIPC *sysv.Namespace // see takeIPC
	kept     *site           // that of the last command, if the next may have it
	freer    dirFreer
}

// mountedFile is a mount, and the identity of its source.
type mountedFile struct {
	rootfs.Mount
	sourceID
}

// update prepares for a policy. Views are mounted below dir, where other processes do not see them.
// All commands of a helper have the same home directory.
func (h *Helper) update(p *Policy, dir, home string) (err error) {
	if h.parts != nil && h.version == p.Version {
		return nil
	}
	if h.parts == nil {
		// Package os finds out once whether pidfds work, and must not ask on a confined thread.
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Release()
		}
		if err := leaveTerminal(); err != nil {
			return fmt.Errorf("leaving the node's terminal: %w", err)
		}
	}
	if p.Layers.Namespaces {
		if h.dir == "" {
			if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
				return err
			}
			if err := h.setUp(p, dir); err != nil {
				return fmt.Errorf("setting up namespaces: %w", err)
			}
		}
		if err := h.writeUsers(p, home); err != nil {
			return err
		}
		h.base.Close()
		h.base = nil
		h.split.Close()
		if h.split, err = rootfs.NewView(filepath.Join(h.dir, "split")); err != nil {
			return err
		}
	}
	h.version, h.parts = p.Version, map[string][]string{}
	return nil
}

// setUp completes the helper's namespaces, and prepares dir for its views.
func (h *Helper) setUp(p *Policy, dir string) error {
	if err := setUpNamespaces(p); err != nil {
		return err
	}
	if err := rootfs.MountMemory(dir); err != nil {
		return err
	}
	if p.Unconfined { // a view may show the node's directory, and must not then contain itself
		if err := unix.Mount("", dir, "", unix.MS_UNBINDABLE, ""); err != nil {
			return os.NewSyscallError("mount", err)
		}
	} else {
		h.terminals = mountTerminals(dir)
	}
	if err := os.Mkdir(filepath.Join(dir, pinsName), 0o700); err != nil {
		return err
	}
	h.dir = dir
	return nil
}

// writeUsers copies the password database, with home as this user's directory.
func (h *Helper) writeUsers(p *Policy, home string) error {
	h.users = nil
	path, _ := Resolve("/etc/passwd")
	users, err := os.ReadFile(path)
	if err != nil || p.Image || !p.readable(path) {
		return nil // commands see the image's or the machine's, if any
	}
	// The user may be in a directory service, which commands cannot reach.
	users = overlay.WithHome(users, cmp.Or(os.Getenv("USER"), "meshnode"), home)
	h.users = []rootfs.Mount{{Source: filepath.Join(h.dir, "passwd"), Target: path, Flags: unix.MOUNT_ATTR_RDONLY}}
	return os.WriteFile(h.users[0].Source, users, 0o644)
}

// partsOf returns paths that cover what is visible of a readable path.
func (h *Helper) partsOf(p *Policy, root string) []string {
	parts, known := h.parts[root]
	if hidden := p.hiddenBelow(root); len(hidden) == 0 {
		return []string{root}
	} else if !known {
		parts = pathset.Without(root, hidden)
		h.parts[root] = parts
	}
	return parts
}

// sourceOf returns the directory to mount for a readable path.
func (h *Helper) sourceOf(p *Policy, root string) (string, error) {
	_, mounted := h.parts[root]
	parts := h.partsOf(p, root)
	if len(parts) == 1 && parts[0] == root {
		return root, nil
	}
	for i := 0; i < len(parts) && !mounted; i++ {
		if err := h.split.Add(rootfs.Mount{Source: parts[i], Target: parts[i], Flags: unix.MOUNT_ATTR_RDONLY}); err != nil {
			delete(h.parts, root)
			return "", err
		}
	}
	return filepath.Join(h.split.Dir, root), nil
}

// mountsOf returns the mounts of a command's root directory, each after those that it covers.
func (h *Helper) mountsOf(b *Box) ([]rootfs.Mount, error) {
	p := b.policy
	mounts := []rootfs.Mount{{Source: b.shm, Target: rootfs.ShmPath}}
	if b.layout.Root != nil {
		mounts = append(mounts, b.layout.Root.Mounts(p.Confines())...)
	} else {
		for _, path := range rootfs.ScratchPaths {
			mounts = append(mounts, rootfs.Mount{Source: b.scratch, Target: path})
		}
	}
	for _, root := range p.Read {
		source, err := h.sourceOf(p, root)
		if err != nil {
			return nil, err
		}
		m := rootfs.Mount{Source: source, Target: root, Flags: unix.MOUNT_ATTR_RDONLY, NoDevices: p.Layers.Landlock == 0}
		if root == "/proc" && p.writesProc() {
			m.Flags = 0
		}
		if p.Image { // Landlock lets it write to everything below its root
			m.Flags |= unix.MOUNT_ATTR_NODEV
		}
		mounts = append(mounts, m)
	}
	for _, path := range p.Write {
		mounts = append(mounts, rootfs.Mount{Source: path, Target: path})
	}
	for _, path := range p.devices() { // the flag protects only their attributes
		mounts = append(mounts, rootfs.Mount{Source: path, Target: path, Flags: unix.MOUNT_ATTR_RDONLY})
	}
	if h.terminals != "" {
		mounts = append(mounts, rootfs.Mount{Source: h.terminals, Target: terminalsPath, Flags: unix.MOUNT_ATTR_RDONLY})
	}
	mounts = append(mounts, h.users...)
	slices.SortStableFunc(mounts, rootfs.ByTarget)

	// Files cannot be renamed across mounts, so the command's directories are in one.
	return append(mounts, rootfs.Mount{Source: b.parent, Target: b.parent}), nil
}

// devices returns the devices that are mounted one by one.
func (p *Policy) devices() []string {
	if p.Unconfined { // it has all of /dev
		return nil
	}
	devices := slices.Concat(writableDevices, p.GPUs, []string{ownTerminal})
	if p.Image { // it cannot open those in Read
		devices = append(devices, "/dev/random", "/dev/urandom")
	}
	return devices
}

// newView builds the root directory of a command.
func (h *Helper) newView(b *Box) (*rootfs.View, error) {
	mounts, err := h.mountsOf(b)
	if err != nil {
		return nil, err
	}
	if b.layout.Root != nil {
		return h.newImageView(b, mounts)
	}
	var shared []mountedFile
	var own []rootfs.Mount
	for _, m := range mounts { // a mount cannot be shared if one of the command's own would cover it
		isCovered := slices.ContainsFunc(own, func(o rootfs.Mount) bool { return pathset.Within(m.Target, o.Target) })
		if m.Flags&unix.MOUNT_ATTR_RDONLY == 0 || isCovered {
			own = append(own, m)
			continue
		}
		shared = append(shared, mountedFile{m, identifySource(m.Source)})
	}
	if err := h.updateBase(shared); err != nil {
		return nil, err
	}
	v, err := h.base.Clone(filepath.Join(h.dir, "root"))
	if err != nil {
		return nil, err
	}
	err = v.Seal()
	for _, m := range own {
		if err == nil {
			err = v.Add(m)
		}
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

// updateBase builds the base again unless it has these mounts.
func (h *Helper) updateBase(mounts []mountedFile) (err error) {
	if h.base != nil && slices.Equal(mounts, h.baseMounts) {
		return nil
	}
	h.base.Close()
	if h.base, err = rootfs.NewView(filepath.Join(h.dir, "base")); err != nil {
		h.base = nil
		return err
	}
	h.base.Backing, h.baseMounts = h.split, nil
	for _, m := range mounts {
		if err := h.base.Add(m.Mount); err != nil {
			return err
		}
	}
	for path, target := range rootfs.StandardLinks {
		if err := h.base.Link(path, target); err != nil {
			return err
		}
	}
	h.baseMounts = mounts
	return nil
}

// newImageView builds the root directory of a command with an image.
func (h *Helper) newImageView(b *Box, mounts []rootfs.Mount) (*rootfs.View, error) {
	h.layer.Dir = LayerDir(b.parent)
	if b.policy.Confines() { // it can write to their parent
		for _, dir := range overlay.WriteDirs(b.parent) {
			mounts = append(mounts, rootfs.Mount{Source: dir, Target: dir, Flags: unix.MOUNT_ATTR_RDONLY})
		}
	}
	return b.layout.Root.NewView(filepath.Join(h.dir, "root"), b.parent, &h.layer, mounts, b.policy.Network)
}
