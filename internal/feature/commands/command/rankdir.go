package command

import (
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// RankDir is what a node provides to one rank of a script. The zero value provides nothing. Its paths are absolute.
type RankDir struct {
	Path   string // a directory that the command may read
	Bin    string // a directory in Path, which comes first in PATH
	Socket string // a socket in Path, to which the command may connect
}

// withBin puts d.Bin first in the PATH of an environment.
func (d RankDir) withBin(env []string) []string {
	if d.Bin == "" {
		return env
	}
	path, _ := shellcmd.LookupEnv(env, "PATH")
	return append(slices.Clip(env), "PATH="+d.Bin+":"+path)
}
