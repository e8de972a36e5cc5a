package launcher

import (
	"bytes"
	"regexp"
	"slices"
)

const (
	// maxNotice bounds the part of a line that is searched, in bytes.
	maxNotice = 4 << 10
	// maxNotices bounds the distinct notices that are kept.
	maxNotices = 16
)

// These match what shell/4-module.sh prints.
var (
	missingModule  = regexp.MustCompile(`meshnode: the module (\S+) is not in this task(;.*)`)
	replacedModule = regexp.MustCompile(`meshnode: using (the node's .+ for the module .+)`)
)

// ModuleNotices reads the standard error of scripts, and collects the modules that they did not get. A script may
// go on with other programs and succeed, so the user must learn of those whatever its status is. The zero value
// is ready to use. It is not safe for concurrent use.
type ModuleNotices struct {
	Warnings []string // distinct, and as the workers have worded them

	line []byte // the end of an unfinished line
}

// Write implements io.Writer. It never fails.
func (n *ModuleNotices) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		n.line = append(n.line, part...)
		n.line = n.line[max(0, len(n.line)-maxNotice):]
		if part[len(part)-1] == '\n' {
			n.read(n.line)
			n.line = n.line[:0]
		}
	}
	return len(p), nil
}

func (n *ModuleNotices) read(line []byte) {
	var warning string
	if m := missingModule.FindSubmatch(line); m != nil {
		warning = "the script could not load the module " + string(m[1]) + ", and may have run the node's own programs instead" + string(m[2])
	} else if m := replacedModule.FindSubmatch(line); m != nil {
		warning = "the script used " + string(m[1])
	}
	if warning != "" && len(n.Warnings) < maxNotices && !slices.Contains(n.Warnings, warning) {
		n.Warnings = append(n.Warnings, warning)
	}
}
