// Package sftpserver lets the sessions of package attach speak SFTP. Only programs that import it link the library.
//
// Concurrency: ServeIfChild must be called before anything else runs.
package sftpserver

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/pkg/sftp"

	"github.com/meshnode/meshnode/internal/exec/attach"
)

// ServeIfChild serves SFTP on the standard streams and exits if a session has started this process for that.
// Otherwise it enables such sessions. It must precede subprocess.ServeIfChild.
func ServeIfChild() {
	if len(os.Args) != 1 || os.Args[0] != attach.SFTPName {
		attach.EnableSFTP()
		return
	}
	if err := serve(); err != nil && !errors.Is(err, io.EOF) {
		fmt.Fprintf(os.Stderr, "meshnode: serving SFTP: %v\n", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serve() error {
	server, err := sftp.NewServer(struct {
		io.Reader
		io.WriteCloser
	}{os.Stdin, os.Stdout})
	if err != nil {
		return err
	}
	return server.Serve()
}
