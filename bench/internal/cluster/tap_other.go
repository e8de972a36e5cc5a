//go:build !linux

package cluster

import (
	"errors"
	"os"
)

func openTAP(string) (*os.File, error) { return nil, errors.ErrUnsupported }
