package race

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/suite"
)

// mode is the flag with which a node runs commands, without its dashes.
type mode string

const (
	sandbox   mode = "sandbox"
	allowExec mode = "allow-exec"
)

func (m mode) flag() string { return "--" + string(m) }

// modeList is the value of --modes. It is never empty, and has no mode twice.
type modeList []mode

var bothModes = modeList{sandbox, allowExec}

// defaultModes returns the modes of this system, beginning with the one that the README recommends.
func defaultModes() modeList {
	if runtime.GOOS != "linux" {
		return modeList{allowExec}
	}
	return bothModes
}

func (list *modeList) String() string {
	var names []string
	for _, m := range *list {
		names = append(names, string(m))
	}
	return strings.Join(names, ",")
}

func (list *modeList) Set(text string) error {
	var modes modeList
	for _, name := range suite.Names(text) {
		m := mode(name)
		if !slices.Contains(bothModes, m) {
			return fmt.Errorf("%q is not a mode; the modes are %s and %s", name, sandbox, allowExec)
		}
		if slices.Contains(modes, m) {
			return fmt.Errorf("it names %s twice", m)
		}
		modes = append(modes, m)
	}
	if len(modes) == 0 {
		return errors.New("it names no mode")
	}
	*list = modes
	return nil
}
