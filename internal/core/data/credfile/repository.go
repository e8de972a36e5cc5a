package credfile

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// repository is the directory in which Git keeps a history. Its methods run git, and change nothing.
type repository string

// object describes a commit, a tree, a blob or a tag.
type object struct {
	kind string
	size int64
}

// hasObjects reports whether the repository stores anything itself.
func (r repository) hasObjects() bool {
	entries, _ := os.ReadDir(filepath.Join(string(r), "objects")) // sending the directory reports the error
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		isLooseDir := len(e.Name()) == 2
		return isLooseDir || e.Name() == "pack"
	})
}

// command returns a git command for this repository, even if the caller is a hook of another.
func (r repository) command(args ...string) *exec.Cmd {
	// The work tree replaces that of a submodule, which may be gone.
	cmd := exec.Command("git", "--git-dir", string(r), "--work-tree", string(r), "--no-replace-objects", "-c", "core.fsmonitor=false")
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "GIT_") })
	cmd.Env = append(cmd.Env, "GIT_NO_LAZY_FETCH=1")
	return cmd
}

// ids returns the IDs of all objects, including those that nothing refers to. It reads only the indexes of packs.
func (r repository) ids() ([]string, error) {
	out, err := r.command("cat-file", "--batch-all-objects", "--unordered", "--batch-check=%(objectname)").Output()
	return strings.Fields(string(out)), err
}

// describe returns the objects with the given IDs, as far as the repository has them.
func (r repository) describe(ids []string) (map[string]object, error) {
	cmd := r.command("cat-file", "--buffer", "--batch-check")
	cmd.Stdin = strings.NewReader(strings.Join(ids, "\n"))
	out, err := cmd.Output()

	objects := map[string]object{}
	for line := range strings.Lines(string(out)) {
		if id, o, ok := parseHeader(line); ok {
			objects[id] = o
		}
	}
	return objects, err
}

// parseHeader parses "ID KIND SIZE".
func parseHeader(line string) (id string, o object, ok bool) {
	fields := strings.Fields(line)
	if len(fields) != 3 {
		return "", object{}, false
	}
	size, err := strconv.ParseInt(fields[2], 10, 64)
	return fields[0], object{kind: fields[1], size: size}, err == nil
}

// read calls visit with the content of each object.
func (r repository) read(ids []string, visit func(id string, content []byte)) error {
	if len(ids) == 0 {
		return nil
	}
	cmd := r.command("cat-file", "--buffer", "--batch")
	cmd.Stdin = strings.NewReader(strings.Join(ids, "\n"))
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	err = readBatch(bufio.NewReader(out), len(ids), visit)
	_ = out.Close() // git exits at its next write
	return cmp.Or(err, cmd.Wait())
}

func readBatch(r *bufio.Reader, count int, visit func(id string, content []byte)) error {
	for range count {
		line, err := r.ReadString('\n')
		if err != nil {
			return err
		}
		id, o, ok := parseHeader(line)
		if !ok {
			return fmt.Errorf("git has answered %q", line)
		}
		content := make([]byte, o.size+1) // a newline follows it
		if _, err := io.ReadFull(r, content); err != nil {
			return err
		}
		visit(id, content[:o.size])
	}
	return nil
}

// namedObject is an entry of a tree or of the index.
type namedObject struct {
	id, name string
	isDir    bool
}

// staged returns the entries of the index.
func (r repository) staged() (entries []namedObject, err error) {
	out, err := r.command("ls-files", "--stage", "-z").Output()
	for record := range strings.SplitSeq(string(out), "\x00") { // MODE ID STAGE\tPATH
		head, name, _ := strings.Cut(record, "\t")
		if fields := strings.Fields(head); len(fields) == 3 {
			entries = append(entries, namedObject{id: fields[1], name: filepath.Base(name)})
		}
	}
	return entries, err
}

var errMalformedTree = errors.New("a tree is malformed")

// parseTree returns the entries of a tree. Each is MODE, a space, NAME, a NUL, and an ID of idSize bytes.
func parseTree(content []byte, idSize int) (entries []namedObject, err error) {
	for len(content) > 0 {
		head, rest, _ := bytes.Cut(content, []byte{0})
		mode, name, _ := strings.Cut(string(head), " ")
		if len(rest) < idSize {
			return nil, errMalformedTree
		}
		entries = append(entries, namedObject{id: hex.EncodeToString(rest[:idSize]), name: name, isDir: mode == "40000"})
		content = rest[idSize:]
	}
	return entries, nil
}
