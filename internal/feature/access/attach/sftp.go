package attach

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
)

// An SFTP server is a session's process like any other, so it has exactly the access of the command. That process
// is this program, if its main function has called package sftp. Other programs need not link that.

// SFTPName is the name under which a session starts this program as an SFTP server.
const SFTPName = "meshnode-sftp"

var hasSFTP atomic.Bool

// EnableSFTP declares that this program serves SFTP when it is started as SFTPName.
func EnableSFTP() { hasSFTP.Store(true) }

// HasSFTP reports whether EnableSFTP was called.
func HasSFTP() bool { return hasSFTP.Load() }

func sftpCommand(host Host) (_ *exec.Cmd, err error) {
	if !HasSFTP() {
		return nil, fmt.Errorf("%w: SFTP needs the meshnode command, but this node is part of another program; use rsync or tar", ErrUnsupported)
	}
	program := "/proc/self/exe" // leads to the program from any root directory
	if runtime.GOOS != "linux" {
		if program, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	cmd := host.Command([]string{program}, true)
	cmd.Args = []string{SFTPName}
	return cmd, nil
}
