package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/ops"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// advise adds to the hint of a job that failed what its own commands suggest:
// only here it is known what they say and what lies beside them.
func (o *submission) advise(err error, st node.JobStatus) error {
	var given *hintedError
	if st.State != protocol.StateFailed || !errors.As(err, &given) {
		return err
	}
	if strings.Contains(st.Error, ops.ErrUnknown.Error()) {
		return hinted(err, "that node runs an earlier release: update meshnode there and start it again; meshnode peer ls --json has the version of each")
	}
	if text := commandAdvice(o.spec, st.Error); text != "" {
		return hinted(err, text+"; "+given.hint)
	}
	return err
}

var (
	// exitText is how a node tells with what a command ended.
	exitText = regexp.MustCompile(`ended with exit status (\d+)`)
	// notInWord parts the words of a shell's line, well enough to find names.
	notInWord = regexp.MustCompile("[\\s;|&()<>'\"`]+")
)

// What exit statuses of a shell mean.
const (
	exitNothingFound  = 1 // of grep
	exitNotExecutable = 126
	exitNoCommand     = 127
)

// commandAdvice says what is probably wrong with the native commands of a job
// that failed with the text; "" when nothing meets the eye.
func commandAdvice(spec node.JobSpec, failed string) string {
	found := exitText.FindStringSubmatch(failed)
	if found == nil {
		return ""
	}
	status, _ := strconv.Atoi(found[1]) // the expression holds digits only
	for _, word := range commandWords(spec) {
		name := strings.TrimPrefix(word, "./")
		shipped := slices.ContainsFunc(spec.Files, func(path string) bool { return filepath.Base(path) == name })
		_, missed, _ := strings.Cut(failed, found[0]) // what the task said follows
		missing := complainsOf(missed, name)          // it complains of that
		switch {
		case shipped && status == exitNoCommand && word == name && missing:
			return fmt.Sprintf("a file that is shipped lies in the task's folder, where no shell looks for commands: write ./%s instead of %s", name, name)
		case shipped && status == exitNotExecutable && missing:
			return fmt.Sprintf("%s was shipped as it is, and may not be executed: chmod +x it first, or name what runs it, like: exec:sh %s", name, name)
		case !shipped && missing && isLocalFile(name):
			call := ""
			if status == exitNoCommand {
				call = ", and call it ./" + name
			}
			return fmt.Sprintf("%s is a file of this machine, and tasks have only what is shipped: add --file %s%s", name, name, call)
		case status == exitNothingFound && (name == "grep" || name == "egrep" || name == "fgrep" || name == "zgrep"):
			return fmt.Sprintf("%s exits with 1 when nothing matches, and that fails the task; where it may happen, write exec:%s WORD || [ $? = 1 ]", name, name)
		}
	}
	return ""
}

// commandWords are the words of all native commands of a job.
func commandWords(spec node.JobSpec) []string {
	var words []string
	for _, p := range spec.Programs() {
		if p.Kind == protocol.Exec {
			words = append(words, notInWord.Split(p.Command, -1)...)
		}
	}
	return slices.DeleteFunc(words, func(w string) bool { return w == "" || w == "./" })
}

// complainsOf reports whether a log names the file, and not only part of a word. Both
// may be of any bytes.
func complainsOf(log, name string) bool {
	for rest := log; name != ""; {
		at := strings.Index(rest, name)
		if at < 0 {
			return false
		}
		before := at == 0 || strings.IndexByte(" \t\r\n/'\"", rest[at-1]) >= 0
		rest = rest[at+len(name):]
		if before && (rest == "" || strings.IndexByte(" \t\r\n:'\"", rest[0]) >= 0) {
			return true
		}
	}
	return false
}

func isLocalFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular() && !filepath.IsAbs(name)
}

// pathInside returns the CID in front of CID/PATH, which IPFS tools take.
func pathInside(text string) (protocol.CID, bool) {
	first, _, more := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(text, "ipfs://"), "/ipfs/"), "/")
	id, err := protocol.ParseCID(first)
	return id, err == nil && (more || first != text)
}

// noPaths says that a CID stands alone.
func noPaths(text string, id protocol.CID) error {
	return hinted(fmt.Errorf("%q: only a CID by itself can be named, and no path behind or before it", text),
		"copy the whole folder out of the mesh with: meshnode get "+id.String()+" -o PATH; or name the file's own CID, which meshnode add prints when it adds the file alone")
}
