package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/compat/webdav"
	"github.com/meshnode/meshnode/internal/feature/tree/mount"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/node"
)

// filesOptions holds the flags that mount and webdav share.
type filesOptions struct {
	files treefs.Options
	level slog.Level
}

func (o *filesOptions) addFlags(cmd *cobra.Command) {
	o.level = slog.LevelWarn
	f := cmd.Flags()
	f.StringVar(&o.files.Root, "path", "/", "folder of the tree to expose")
	f.BoolVar(&o.files.ReadOnly, "read-only", false, "reject all changes")
	f.Var(flagvalue.LogLevel(&o.level), "log-level", "log level: debug, info, warn or error (default warn)")
}

// serve returns a command that serves the node's tree until it is interrupted or the terminal closes.
func (o *filesOptions) serve(run func(*invocation, *treefs.FS) error) func(*invocation) error {
	return func(x *invocation) error {
		var end func()
		x.ctx, end = untilHangup(x.ctx)
		defer end()
		if info, err := x.tree.Stat(x.ctx, o.files.Root); err != nil {
			return err
		} else if info.Kind != node.KindFolder {
			return fmt.Errorf("%s: %w", o.files.Root, node.ErrNotFolder)
		}
		o.files.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: o.level}))
		o.files.Leases = x.node.Leases()
		files, err := treefs.New(x.tree, o.files)
		if err != nil {
			return err
		}
		return errors.Join(run(x, files), files.Close())
	}
}

func newMount(a *app) *cobra.Command {
	o := &filesOptions{}
	cmd := a.define(command{
		use:   "mount DIR",
		short: "Mount the shared tree as a local directory",
		details: `DIR must be empty. The mount lasts until Ctrl-C or umount DIR. An open file is a snapshot,
and other machines see a write after close, fsync or unlock. Concurrent saves keep both
versions. docs/reference/mount.md describes locking and the unsupported operations.

This needs Linux, and fusermount3 unless you are root. Elsewhere, use meshnode webdav.`,
		example: `mkdir mesh && meshnode mount mesh
meshnode mount /mnt/results --path /jobs/results --read-only`,
		args:   exactly(1, "one directory"),
		onNode: o.serve(func(x *invocation, files *treefs.FS) error { return runMount(x, files, o) }),
	})
	o.addFlags(cmd)
	return cmd
}

func runMount(x *invocation, files *treefs.FS, o *filesOptions) error {
	dir := x.args[0]
	err := mount.Run(x.ctx, mount.Config{Files: files, Dir: dir, Log: o.files.Log, Ready: func() {
		fmt.Fprintf(x.out, "%s is at %s until Ctrl-C, or: umount %s\n", o.files.Root, dir, shellword.Path(dir))
	}})
	switch {
	case errors.Is(err, mount.ErrUnsupported):
		return cause.WithHint(err, "run: meshnode webdav")
	case errors.Is(err, mount.ErrNoHelper):
		return cause.WithHint(err, "install it (on Debian and Ubuntu: apt install fuse3), or run: meshnode webdav")
	case errors.Is(err, mount.ErrNoFUSE):
		return cause.WithHint(err, "load the fuse module, or give the container /dev/fuse; or run: meshnode webdav")
	case errors.Is(err, mount.ErrMountpoint):
		return cause.WithHint(err, "use an empty directory: mkdir -p "+shellword.Path(dir))
	}
	return err
}

// webdavAddress is the default listen address.
const webdavAddress = "127.0.0.1:8081"

func newWebDAV(a *app) *cobra.Command {
	o := &filesOptions{}
	var listen string
	cmd := a.define(command{
		use:   "webdav",
		short: "Serve the shared tree over WebDAV",
		details: `The server runs until Ctrl-C and works with the file managers of macOS, Windows and GNOME,
office programs, rclone and curl.

It listens on loopback only, and prints a URL with a new token. Clients log in with any
user name, and with that token as the password.`,
		example: `meshnode webdav
# Then connect. In Finder, choose Go, Connect to Server, http://127.0.0.1:8081.
# In GNOME Files, choose Other Locations, dav://127.0.0.1:8081.
# Or upload a file with curl, which asks for the token.
curl -u meshnode -T report.pdf http://127.0.0.1:8081/report.pdf`,
		onNode: o.serve(func(x *invocation, files *treefs.FS) error { return runWebDAV(x, files, listen, o) }),
	})
	o.addFlags(cmd)
	cmd.Flags().StringVar(&listen, "listen", webdavAddress, "loopback address to serve on")
	return cmd
}

func runWebDAV(x *invocation, files *treefs.FS, listen string, o *filesOptions) error {
	ln, err := webdav.Listen(listen)
	if err != nil {
		return advice.Listen(err, "--listen", "or any free one with --listen 127.0.0.1:0")
	}
	token := rand.Text()
	fmt.Fprintf(x.out, "%s is at http://meshnode:%s@%s/ until Ctrl-C\n", o.files.Root, token, ln.Addr())
	return webdav.Serve(x.ctx, ln, files, token, o.files.Log)
}
