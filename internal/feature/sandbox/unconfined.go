//go:build linux && (amd64 || arm64)

package sandbox

import (
	"cmp"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// A command without a sandbox gets its places from a stage: this program, started in a mount namespace of its
// own. The stage makes the mounts, reports them, and replaces itself with the command. Commands without places
// therefore never meet a namespace, and their helper needs none.
// Places are bind mounts because symbolic links would leave getcwd wrong.

// stageName is the name under which StartPlaced starts this program.
const stageName = "meshnode-places"

// statusNotStarted is a shell's status for a program that it cannot execute.
const statusNotStarted = 126

type stageRequest struct {
	Layout    rootfs.Layout
	Path, Dir string
	Args, Env []string
}

type stageReply struct {
	Placement rootfs.Placement
	Failure   string // if set, the stage exits without starting the command
}

// StartPlaced starts a command that is not confined, with as many of its places as this system allows. It returns
// the process, which takes the place of cmd. The streams of cmd must be files or nil.
func StartPlaced(cmd *exec.Cmd, l *rootfs.Layout) (*exec.Cmd, rootfs.Placement, error) {
	needsMount := func(p rootfs.Place) bool { return !p.Own.IsAt(p.Path) }
	if cmd.Err != nil || l.Root == nil && !slices.ContainsFunc(l.Places, needsMount) {
		return cmd, rootfs.Placement{}, cmd.Start()
	}
	stage, placement, err := startStage(cmd, l, StageAttributes(cmd.SysProcAttr))
	if err != nil {
		placement = l.RefuseAll(err.Error())
		if len(l.Trees()) > 0 || l.Root != nil {
			return cmd, placement, err
		}
		return cmd, placement, cmd.Start()
	}
	return stage, placement, nil
}

// startStage starts cmd through a stage with the given namespaces. After an error, cmd has not run.
func startStage(cmd *exec.Cmd, l *rootfs.Layout, attr *syscall.SysProcAttr) (*exec.Cmd, rootfs.Placement, error) {
	if l.Root != nil {
		allowOverlays(attr)
	}
	if os.Getenv(noNamespacesVar) != "" {
		return nil, rootfs.Placement{}, errNoNamespaces(errors.New(noNamespacesVar + " is set"))
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, rootfs.Placement{}, err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "stage"), os.NewFile(uintptr(pair[1]), "parent")
	defer ours.Close()
	stage := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{stageName}, Env: []string{}, SysProcAttr: attr,
		Stdin: cmd.Stdin, Stdout: cmd.Stdout, Stderr: cmd.Stderr, ExtraFiles: append([]*os.File{theirs}, l.Trees()...),
	}
	err = stage.Start()
	theirs.Close()
	if err != nil {
		return nil, rootfs.Placement{}, errNoNamespaces(cmp.Or(errors.Unwrap(err), err))
	}
	var reply stageReply
	err = gob.NewEncoder(ours).Encode(stageRequest{Layout: *l, Path: cmd.Path, Dir: cmd.Dir, Args: cmd.Args, Env: cmd.Environ()})
	if err == nil {
		err = gob.NewDecoder(ours).Decode(&reply)
	}
	if err == nil && reply.Failure == "" {
		return stage, reply.Placement, nil
	}
	_ = stage.Process.Kill()
	_ = stage.Wait() // the reply has the reason
	if err != nil {
		return nil, rootfs.Placement{}, fmt.Errorf("the node could not prepare its mounts (%w)", err)
	}
	return nil, rootfs.Placement{}, errors.New(reply.Failure)
}

// NamespaceRemedy says what would let this user create namespaces on this machine.
func NamespaceRemedy() string { return namespaceRemedy(sysctl) }

func errNoNamespaces(cause error) error {
	return fmt.Errorf("the node may not use namespaces (%w; %s)", cause, NamespaceRemedy())
}

// StageAttributes adds the namespaces of a stage to those of its command. User 0 gets no user namespace, in which
// it would lose its rights.
func StageAttributes(of *syscall.SysProcAttr) *syscall.SysProcAttr {
	attr := *cmp.Or(of, &syscall.SysProcAttr{})
	attr.Cloneflags |= unix.CLONE_NEWNS
	if os.Geteuid() != 0 {
		attr.Cloneflags |= unix.CLONE_NEWUSER
		mapOwnIDs(&attr)
		attr.AmbientCaps = append(slices.Clip(attr.AmbientCaps), unix.CAP_SYS_ADMIN, unix.CAP_SYS_CHROOT)
	}
	return &attr
}

// runStage never returns. Like the probe it runs before main, and so on the thread that has the parent-death signal.
func runStage() {
	const parentFD = 3
	syscall.CloseOnExec(parentFD)
	parent := os.NewFile(parentFD, "parent")
	var r stageRequest
	var reply stageReply
	err := gob.NewDecoder(parent).Decode(&r)
	if err == nil {
		r.Layout.InheritTrees(parentFD + 1)
		reply.Placement, err = r.prepare()
	}
	if err != nil {
		reply.Failure = err.Error()
	}
	if gob.NewEncoder(parent).Encode(reply) == nil && err == nil {
		unique := (&exec.Cmd{Env: r.Env}).Environ()
		fmt.Fprintf(os.Stderr, "meshnode: starting %s: %v\n", r.Path, syscall.Exec(r.Path, r.Args, unique))
	}
	syscall.Exit(statusNotStarted)
}

// prepare gives this process the root directory, the working directory and the rights of the command.
func (r *stageRequest) prepare() (rootfs.Placement, error) {
	if err := keepMountsPrivate(); err != nil {
		return rootfs.Placement{}, err
	}
	l := &r.Layout
	g := &rootfs.Grafter{Layout: l, Root: filepath.Join(l.Staging, "root")}
	if err := mountRoot(g); err != nil {
		return rootfs.Placement{}, err
	}
	for _, variable := range r.Env {
		if path, ok := strings.CutPrefix(variable, "PATH="); ok {
			g.Offered = filepath.SplitList(path)
		}
	}
	placement, err := g.Graft()
	if err = cmp.Or(err, l.MissingTree(placement)); err != nil {
		return rootfs.Placement{}, err
	}
	l.Adjust(&placement, &r.Dir, &r.Env)
	if err := changeRoot(g.Root); err != nil {
		return rootfs.Placement{}, err
	}
	if os.Geteuid() != 0 {
		if err := dropCapabilities(0); err != nil {
			return rootfs.Placement{}, err
		}
	}
	return placement, os.Chdir(r.Dir)
}

// mountRoot mounts the tree to which a stage adds places: the layout's image, or else the machine's root.
func mountRoot(g *rootfs.Grafter) error {
	if err := os.MkdirAll(g.Root, 0o700); err != nil {
		return err
	}
	if root := g.Layout.Root; root != nil {
		g.Own = []string{"/"}
		layer := &overlay.Layer{Dir: filepath.Join(g.Layout.Staging, "layer")}
		mounts := slices.SortedFunc(slices.Values(root.Mounts(false)), rootfs.ByTarget)
		_, err := root.NewView(g.Root, g.Layout.Staging, layer, mounts, true)
		return err
	}
	if err := rootfs.Bind(unix.AT_FDCWD, "/", g.Root); err != nil {
		return errNoNamespaces(err)
	}
	return nil
}

// changeRoot makes a mount the root directory. It prefers pivot_root, because a process cannot create user
// namespaces after chroot.
func changeRoot(dir string) error {
	if err := os.Chdir(dir); err != nil {
		return err
	}
	if unix.PivotRoot(".", ".") != nil { // the machine runs from its initial RAM disk
		return os.NewSyscallError("chroot", unix.Chroot("."))
	}
	return os.NewSyscallError("umount", unix.Unmount(".", unix.MNT_DETACH)) // the old root, which now covers the new
}
