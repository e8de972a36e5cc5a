//go:build !linux || !(amd64 || arm64)

package netns

import (
	"errors"
	"net"
	"os/exec"
)

var errPlatform = errors.New("a private network needs Linux on amd64 or arm64")

// Probe fails on this platform.
func Probe(bool) error { return errPlatform }

// Stage cannot be prepared on this platform.
type Stage struct{}

// Prepare fails on this platform, unless the Config is nil.
func Prepare(_ *exec.Cmd, c *Config) (*Stage, error) {
	if c == nil {
		return nil, nil
	}
	return nil, errPlatform
}

func (*Stage) Await() error { return nil }
func (*Stage) Close()       {}

// Device cannot be opened on this platform.
type Device struct{ Listener net.Listener }

func (*Device) Read([]byte) (int, error) { return 0, errPlatform }
func (*Device) Write([]byte) error       { return errPlatform }
func (*Device) Close()                   {}
