package shellcmd

import "strings"

// ShimDir is the directory in which a task gets the stand-ins for the commands of Slurm and MPI.
const ShimDir = ".meshnode-slurm"

// Stored jobs have this code around their commands.
const (
	readShims     = ". ./" + ShimDir + "/start; "
	subshellStart = "( "
	subshellEnd   = "\n)"
)

// AfterShims returns code that reads the shim start, and then runs a command. On several nodes, the command gets a
// subshell, so that its own trap or exec cannot skip the last exchange of files.
func AfterShims(command string, nodes int) string {
	if nodes > 1 {
		command = subshellStart + command + subshellEnd
	}
	return readShims + command
}

// WithoutShims undoes AfterShims, for display. It returns any other command unchanged.
func WithoutShims(code string) string {
	command, hasShims := strings.CutPrefix(code, readShims)
	if hasShims && strings.HasPrefix(command, subshellStart) && strings.HasSuffix(command, subshellEnd) {
		return command[len(subshellStart) : len(command)-len(subshellEnd)]
	}
	return command
}
