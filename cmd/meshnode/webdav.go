package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/advice"
	"github.com/meshnode/meshnode/internal/server/treefs"
	"github.com/meshnode/meshnode/internal/server/webdav"
)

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

There are no passwords. The server listens on loopback only, but every user of this
machine can read the tree through it, and change it unless --read-only is set.`,
		example: `meshnode webdav
# then, in Finder: Go, Connect to Server, http://127.0.0.1:8081
# in GNOME Files: Other Locations, dav://127.0.0.1:8081
# in Windows: net use M: http://127.0.0.1:8081
curl -T report.pdf http://127.0.0.1:8081/report.pdf`,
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
	fmt.Fprintf(x.out, "%s is at http://%s/ until Ctrl-C\n", o.files.Root, ln.Addr())
	return webdav.Serve(x.ctx, ln, files, o.files.Log)
}
