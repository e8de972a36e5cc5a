package receive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/protocol"
)

var (
	firstJob, retryJob = protocol.JobID([]byte("first")), protocol.JobID([]byte("retry"))
	sentAt             = time.Unix(1e9, 0)
	sentFile           = shellcmd.File{Size: int64(len("mine\n")), Attrs: shellcmd.NewAttrs(0o644, sentAt)}
)

// localProject is a directory that has sent the files "in" and "other" to firstJob.
type localProject struct {
	claims
	t   *testing.T
	dir string

	existing Existing
	prepare  func(*Receiver) // if set, it gets the Receiver of each fetch
	isKilled bool            // a fetch does not get to record anything
	last     *Receiver
}

func newProject(t *testing.T) *localProject {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	p := &localProject{sent: []string{"in", "other"}, project: true, t: t, dir: t.TempDir(), existing: Refuse}
	inputs := dirrecord.Inputs{}
	for _, name := range p.sent {
		p.write(name, "mine\n", sentAt)
		inputs[name] = dirrecord.Input{Size: sentFile.Size, Modified: sentAt.UnixNano()}
	}
	dirrecord.Of(p.dir).NoteSent(firstJob, dirrecord.Follows{}, inputs)
	return p
}

func (p *localProject) Find(name string) (*Original, error) {
	original, err := p.claims.Find(name)
	if original != nil {
		original.Version = sentFile.Version()
		original.Extract = func(name string, create shellcmd.CreateFunc) error {
			f := sentFile
			f.Name = name
			return create.Copy(f, strings.NewReader("mine\n"))
		}
	}
	return original, err
}

func (p *localProject) write(name, text string, at time.Time) {
	path := filepath.Join(p.dir, name)
	if err := errors.Join(os.WriteFile(path, []byte(text), 0o644), os.Chtimes(path, at, at)); err != nil {
		p.t.Fatal(err)
	}
}

// fetch plays job result for a successful task. Each change is NAME=TEXT, NAME=>TARGET, or a NAME that was removed.
// The files are a second apart. It returns the project's files.
func (p *localProject) fetch(attempts []protocol.CID, changes ...string) string {
	r := &Receiver{Dir: p.dir, Existing: p.existing, Memory: Recall(p.dir, attempts)}
	p.last = r
	if p.prepare != nil {
		p.prepare(r)
	}
	sent := Sent{Job: attempts[0], Inputs: p}
	create := shellcmd.CreateFunc(func(f shellcmd.File) (io.WriteCloser, error) { return r.Merge(f, filepath.Join(p.dir, f.Name), sent) })
	for i, change := range changes {
		name, text, exists := strings.Cut(change, "=")
		f := shellcmd.File{Name: name, Size: int64(len(text)), Removed: !exists, New: 1}
		if target, isLink := strings.CutPrefix(text, ">"); isLink {
			f.Link, f.Size = target, 0
		}
		f.Attrs = shellcmd.NewAttrs(0o644, sentAt.Add(time.Hour+time.Duration(i)*time.Second))
		if original, _ := p.Find(name); original != nil {
			f.New, f.Was = 0, original.Version
		} else if original, _ := p.Find(filepath.Dir(name)); original != nil { // a file has become a directory
			f.Was = original.Version
		}
		if err := create.Copy(f, strings.NewReader(text)); err != nil {
			p.t.Fatal(err)
		}
	}
	if err := r.FinishRetry(sent, true); err != nil {
		p.t.Fatal(err)
	}
	if !p.isKilled {
		r.Finish()
	}

	var files []string
	entries, _ := os.ReadDir(p.dir)
	for _, e := range entries {
		if text, err := os.ReadFile(filepath.Join(p.dir, e.Name())); err == nil {
			files = append(files, e.Name()+"="+strings.TrimSpace(string(text)))
		}
	}
	return strings.Join(files, " ")
}

// messages returns the report and the error of the last fetch, with paths from the project.
func (p *localProject) messages() string {
	var report strings.Builder
	p.last.Report(&report)
	return strings.ReplaceAll(fmt.Sprint(&report, p.last.Err()), p.dir+"/", "")
}

func (p *localProject) want(got, want string) {
	p.t.Helper()
	if got != want {
		p.t.Errorf("the project has %q, want %q", got, want)
	}
}

var first, retry = []protocol.CID{firstJob}, []protocol.CID{retryJob, firstJob}

func TestOnlyDeletedInputsStayDeleted(t *testing.T) {
	p := newProject(t)
	os.Remove(filepath.Join(p.dir, "in"))
	p.want(p.fetch(first, "in=1", "other=1", "out=1"), "other=1 out=1")
	os.Remove(filepath.Join(p.dir, "other"))
	p.want(p.fetch(first, "in=1", "other=1", "out=1"), "other=1 out=1")

	os.Remove(filepath.Join(p.dir, "other"))
	os.Remove(filepath.Join(p.dir, "out"))
	p.want(p.fetch(first, "in=1"), "in=1") // the directory was emptied
}

func TestLaterRunReplacesWhatWasFetched(t *testing.T) {
	p := newProject(t)
	p.fetch(first, "in=1", "out=1", "edited=1")
	p.write("edited", "2", sentAt)
	p.want(p.fetch(first, "in=3", "out=3", "edited=3"), "edited=2 in=3 other=mine out=3")

	t.Setenv("XDG_STATE_HOME", t.TempDir()) // the record is lost
	p.want(p.fetch(first, "in=4", "out=4"), "edited=2 in=3 other=mine out=3")
}

func TestAnotherJobReplacesOnlyWhatWasFetched(t *testing.T) {
	for _, isKept := range []bool{true, false} {
		p := newProject(t)
		p.write("own", "1", sentAt)
		p.fetch(first, "in=1", "out=1", "edited=1", "own=1")
		p.fetch(first, "out=1")
		p.write("edited", "2", sentAt)

		p.prepare = func(r *Receiver) { r.CanFetch = func(job protocol.CID) bool { return isKept && job == firstJob } }
		unrelated := []protocol.CID{protocol.JobID([]byte("unrelated"))}
		p.want(p.fetch(unrelated, "in=3", "out=3", "edited=3", "own=3"), "edited=2 in=3 other=mine out=3 own=1")
		text := p.messages()
		if !strings.Contains(text, "replaced in, out, which came from another job") || strings.Contains(text, "not sent") {
			t.Errorf("the report is %q", text)
		}
		backups, _ := filepath.Glob(filepath.Join(p.dir, ".meshnode-backup", "*", "out"))
		if len(backups) != 1 || strings.HasSuffix(filepath.Dir(backups[0]), replacedSuffix) != isKept {
			t.Errorf("with the first job kept=%t, the backups are %q", isKept, backups)
		}
	}
}

func TestOnlyACopyCountsAsADependencysFile(t *testing.T) {
	for _, name := range []string{"in", "unsent"} {
		for want, isCopy := range map[string]bool{"local": false, "new": true} {
			p := newProject(t)
			to := filepath.Join(p.dir, name)
			if isCopy {
				p.write(name, "local", sentAt.Add(time.Hour))
			} else if err := os.WriteFile(to, []byte("local"), 0o644); err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(to)
			if err != nil {
				t.Fatal(err)
			}

			r := &Receiver{Dir: p.dir, Existing: Refuse, Memory: Recall(p.dir, first)}
			create := shellcmd.CreateFunc(func(f shellcmd.File) (io.WriteCloser, error) { return r.Merge(f, to, Sent{Inputs: p}) })
			inherited := &shellcmd.Version{Size: info.Size(), Modified: info.ModTime().UnixNano()}
			err = create.Copy(shellcmd.File{Name: name, Size: 3, Was: inherited}, strings.NewReader("new"))
			if got, _ := os.ReadFile(to); err != nil || string(got) != want {
				t.Errorf("%s holds %q, want %q; error %v", name, got, want, err)
			}
		}
	}
}

func TestRetryUndoesTheFailedAttempt(t *testing.T) {
	p := newProject(t)
	p.fetch(first, "in=bad", "other", "part=bad", "out=bad", "edited=bad", "new/dir/file=bad")
	p.write("edited", "fix", sentAt)
	p.want(p.fetch(retry, "out=good"), "edited=fix in=mine other=mine out=good")
	if exists(filepath.Join(p.dir, "new")) {
		t.Error("the failed attempt's directory has stayed")
	}

	if text := p.messages(); !strings.Contains(text, "removed part, new/dir/file, which an earlier attempt left") || strings.Contains(text, "or moved") {
		t.Errorf("the report is %q", text)
	}
}

func TestFilesPredateTheEditThatTheyLack(t *testing.T) {
	p := newProject(t)
	p.write("in", "edit\n", sentAt.Add(time.Minute))
	p.fetch(first, "object=1", "program=1")

	last := sentAt
	for _, name := range []string{"object", "program", "in"} {
		info, err := os.Stat(filepath.Join(p.dir, name))
		if err != nil || !info.ModTime().After(last) {
			t.Fatalf("%s is not newer than %v: %v, %v", name, last, info, err)
		}
		last = info.ModTime()
	}
}
