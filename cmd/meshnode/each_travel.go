package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/errand"
	"github.com/meshnode/meshnode/internal/frontend/parallel"
)

// item is an argument that names a file or folder, which travels with its command.
type item struct {
	here  string // its path
	name  string // where the command runs
	text  string // what the command gets in its place: the argument, as a rule
	bytes int64  // of a file
}

// travels says which arguments travel as files.
type travels int

const (
	filesTravel travels = iota // those that name one
	allTravel                  // all; folders too
	noneTravel
)

// travelling is what the flags say of it. Where the arguments are the commands, and
// where these run in a folder of the node, nothing travels by itself.
func (o *eachOptions) travelling(given, bare bool) travels {
	switch {
	case o.transfer || len(o.trc) > 0:
		return allTravel
	case given || bare || o.workdir != "":
		return noneTravel
	}
	return filesTravel
}

// item is what an argument names that travels; nil if it stays a text.
func (p *eachPlan) item(arg string) (*item, error) {
	if p.travels == noneTravel {
		return nil, nil
	}
	info, err := os.Stat(arg)
	switch {
	case p.travels == allTravel && err != nil:
		return nil, hinted(fmt.Errorf("--transfer brings arguments to where commands run, and this is none that could travel: %w", err), "leave --transfer out: files travel by themselves, and other arguments are texts")
	case err != nil || !info.Mode().IsRegular() && !(p.travels == allTravel && info.IsDir()):
		return nil, nil
	}
	it := &item{here: arg, text: arg, bytes: info.Size()}
	if info.IsDir() {
		it.bytes = 0
	}
	if it.name = nameInside(arg); it.name != "" && !strings.Contains(arg, "/./") {
		return it, nil
	}
	if it.name == "" { // there it has its whole path, below the command's folder
		whole, err := filepath.Abs(arg)
		if err != nil {
			return nil, err
		}
		it.name = strings.TrimPrefix(filepath.ToSlash(whole), "/")
		if below, err := filepath.Rel(p.dir, whole); err == nil && nameInside(below) != "" {
			it.name = nameInside(below)
		}
	}
	it.text = it.name
	if !errand.Inside(it.name) {
		return nil, fmt.Errorf("%q cannot travel: name what is in it", arg)
	}
	return it, nil
}

// nameInside is the name of a file that lies in the folder that we are in, or below it;
// "" for others. What stands behind /./ is the name, as GNU parallel has it.
func nameInside(text string) string {
	if i := strings.LastIndex(text, "/./"); i >= 0 {
		text = text[i+len("/./"):]
	}
	if name := path.Clean(filepath.ToSlash(text)); !path.IsAbs(name) && errand.Inside(name) {
		return name
	}
	return ""
}

// travelName is the name of a file where the command runs, and its path here.
func travelName(text string) (name, here string, err error) {
	if name = nameInside(text); name != "" {
		return name, text, nil
	}
	if path.IsAbs(text) {
		return "", "", hinted(fmt.Errorf("%s is an absolute path, and where the command runs there is only a folder of its own", text),
			"name it from the folder that you are in, or write /FOLDER/./NAME: it is NAME there")
	}
	return "", "", fmt.Errorf("%q is not a file in the folder that you are in, or below it", text)
}

// returned is the name of a file that is to come back, and the path that it gets here:
// beside its input, or where what stands before /./ says.
func returned(t *parallel.Template, here, there *parallel.Job) (name, to string, err error) {
	if name, _, err = travelName(t.Render(there, false)); err != nil {
		return "", "", fmt.Errorf("--return: %w", err)
	}
	return name, path.Clean(t.Render(here, false)), nil
}

// folder stores a folder that travels: all files in it, one after another. Symbolic links
// to files travel as what they lead to, and others stay here.
func (b *baggage) folder(name, here string) ([]stored, error) {
	all := []stored{{file: errand.File{Name: name, Folder: true}}}
	err := filepath.WalkDir(here+string(filepath.Separator), func(at string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		below, err := filepath.Rel(here, at)
		if err != nil || below == "." {
			return err
		}
		inside := name + "/" + filepath.ToSlash(below)
		if d.IsDir() {
			all = append(all, stored{file: errand.File{Name: inside, Folder: true}})
			return nil
		}
		if info, err := os.Stat(at); err != nil || !info.Mode().IsRegular() {
			return nil
		}
		if len(all) > errand.MaxFiles {
			return fmt.Errorf("%s has more than %d files, which is too much for one command; put it into an archive", here, errand.MaxFiles)
		}
		s, err := b.file(inside, at)
		all = append(all, s)
		return err
	})
	return all, err
}

// manyBytes is how much may travel by itself before a word is lost about it.
const manyBytes = 1 << 30

// sumItems says what travels: for a dry run all of it, else only when it is much.
func (p *eachPlan) sumItems(w io.Writer, jobs []*eachJob) {
	seen := map[string]bool{}
	var first []string
	var total int64
	for _, j := range jobs {
		for _, it := range j.items {
			if seen[it.here] {
				continue
			}
			seen[it.here] = true
			total += it.bytes
			if len(first) < maxItems {
				first = append(first, printable(it.here))
			}
		}
	}
	switch more := len(seen) - len(first); {
	case len(seen) == 0 || !p.o.dryRun && (total < manyBytes || p.travels == allTravel):
		return
	case more > 0:
		first = append(first, fmt.Sprintf("and %d more", more))
	}
	fmt.Fprintf(w, "meshnode: note: %s of %s travel to where the commands run, unless --transfer=false keeps them here: %s\n",
		count(len(seen), "argument"), formatBytes(total), strings.Join(first, ", "))
}

// maxItems bounds the arguments that are named.
const maxItems = 5

// takeBack opens where a file goes that a command gave back: only what was asked
// for is taken.
func (o *outcome) takeBack(f errand.File) (io.WriteCloser, error) {
	to := ""
	for _, name := range o.job.errand.Returns {
		if rest, is := strings.CutPrefix(f.Name, name); is && (rest == "" || rest[0] == '/') {
			to = name + rest
			if beside := o.job.back[name]; beside != "" {
				to = beside + rest
			}
		}
	}
	if to == "" {
		return nil, fmt.Errorf("a node gives back %q, which nobody asked for", f.Name)
	}
	return arrive(f, filepath.FromSlash(to))
}

// arrive makes a folder that a command gave back, or opens where a file goes.
func arrive(f errand.File, to string) (io.WriteCloser, error) {
	if f.Folder {
		return nil, os.MkdirAll(to, 0o777)
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return nil, err
	}
	mode := os.FileMode(0o666)
	if f.Exec {
		mode = 0o777
	}
	name := sha256.Sum256([]byte(filepath.Base(to))) // which may be as long as names can be
	temp := filepath.Join(filepath.Dir(to), fmt.Sprintf(".meshnode-%x.tmp", name[:8]))
	w, err := os.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, mode)
	if err != nil {
		return nil, err
	}
	return &arrival{w, to}, nil
}

// arrival is a file that comes back, which is there once all of it is.
type arrival struct {
	*os.File
	path string
}

func (a *arrival) Close() error {
	if err := a.File.Close(); err != nil {
		return errors.Join(err, os.Remove(a.Name()))
	}
	return os.Rename(a.Name(), a.path)
}
