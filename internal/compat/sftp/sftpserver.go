// Package sftp lets the sessions of package attach speak SFTP. It answers as OpenSSH's server
// does, on whose details clients such as sshfs rely.
//
// The servers of github.com/pkg/sftp do not fit: they pass writes to concurrent workers, which would reorder
// appends. Only the tests use that module, as an independent client.
//
// Concurrency: ServeIfChild must be called before anything else runs.
package sftp

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/feature/access/attach"
)

// ServeIfChild serves SFTP on the standard streams and exits if a session has started this process for that.
// Otherwise it enables such sessions. It must precede subprocess.ServeIfChild.
func ServeIfChild() {
	if len(os.Args) != 1 || os.Args[0] != attach.SFTPName {
		attach.EnableSFTP()
		return
	}
	if err := serve(os.Stdin, os.Stdout); !errors.Is(err, io.EOF) {
		fmt.Fprintf(os.Stderr, "meshnode: serving SFTP: %v\n", err)
		os.Exit(1)
	}
	os.Exit(0)
}
