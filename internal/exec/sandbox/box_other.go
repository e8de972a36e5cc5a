//go:build !linux || !(amd64 || arm64)

package sandbox

import (
	"fmt"
	"os/exec"
	"runtime"
)

var errPlatform = fmt.Errorf("%w: that needs Linux on amd64 or arm64, and this is %s on %s", ErrUnsupported, runtime.GOOS, runtime.GOARCH)

// Probe fails with ErrUnsupported on this platform.
func Probe() (abi int, err error) { return 0, errPlatform }

// Box cannot be opened on this platform.
type Box struct{}

// Open fails with ErrUnsupported on this platform.
func Open(*Policy, string) (*Box, error) { return nil, errPlatform }

func (*Box) Env() []string         { return nil }
func (*Box) Start(*exec.Cmd) error { return errPlatform }
func (*Box) Do(func() error) error { return errPlatform }
func (*Box) NetworkDenied() bool   { return false }
func (*Box) Close()                {}
