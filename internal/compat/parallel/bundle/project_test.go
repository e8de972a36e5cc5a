package bundle

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestLinksToDirectories(t *testing.T) {
	top := enterProject(t, "project/src/a", "data/x")
	if err := errors.Join(os.Symlink(top+"/project/src", "inner"), os.Symlink("../data", "outer")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		base          []string
		sent, warning string
	}{
		{nil, "project/inner>src", "add --file outer"},
		{[]string{"outer"}, "project/outer/x", ""},
	} {
		set, warning := &lister{}, ""
		r := Rules{Dir: top + "/project", Project: true, SamePaths: true, Base: c.base, Sharer: set}
		_, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { warning += text })
		if err != nil || !slices.Contains(set.names, c.sent) || !strings.HasSuffix(warning, c.warning) || (warning == "") != (c.warning == "") {
			t.Errorf("%+v: sent %q with the warning %q, %v", c, set.names, warning, err)
		}
	}
}

func TestProjectIdentityFollowsEditsButNotOutputs(t *testing.T) {
	top, warning := enterProject(t, "project/lib/module.py"), ""
	identity := func(resumes bool, written ...string) string {
		for _, name := range written {
			if err := os.WriteFile(name, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r := Rules{Project: true, SamePaths: true, Identify: true, ProjectList: "log.project", Omit: []string{"log", "log.project"}, Resumes: resumes}
		r.Dir = top + "/project"
		b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { warning = text })
		if err != nil {
			t.Fatal(err)
		}
		p, err := b.Pack(&shellcmd.Command{Command: "work"}, &Layout{}, nil)
		if err = errors.Join(err, b.NoteOutput("./f.out")); err != nil {
			t.Fatal(err)
		}
		return p.Identity
	}
	first := identity(false)
	if identity(true, "log") != first || warning != "" {
		t.Errorf("the log has changed the identity, or caused the warning %q", warning)
	}
	if identity(true, "f.out", ".meshnode-12ab.tmp") != first || warning != "" {
		t.Errorf("an output has changed the identity, or caused the warning %q", warning)
	}
	second := identity(true, "f.in")
	if second == first || !strings.Contains(warning, "(f.in)") {
		t.Errorf("a new input has not changed the identity, or the warning %q does not name it", warning)
	}
	if warning = ""; identity(true) != second || warning != "" {
		t.Errorf("the input was new twice, with the warning %q", warning)
	}
	if identity(true, "lib/module.py") == second {
		t.Error("an edit has not changed the identity")
	}
}

func TestProjectReportsFromItsDirectory(t *testing.T) {
	top := enterProject(t, "project/in", "data/x")
	r := Rules{Dir: top + "/project", Project: true, SamePaths: true, Base: []string{"../data"}}
	b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	e := &shellcmd.Command{Command: "work"}
	p, err := b.Pack(e, &Layout{Returns: []Path{{".", "."}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file shellcmd.File
		want string
	}{
		{shellcmd.File{Name: "project/out", Placed: true}, "./project/out"},
		{shellcmd.File{Name: "in", Removed: true}, "./in"},
		{shellcmd.File{Name: "_" + top + "/data/out", Placed: true}, "../data/out"},
		{shellcmd.File{Name: e.Dir + "/out"}, "./out"}, // from a worker of an earlier release
	} {
		if got, err := p.Destination(p.InTask(c.file)); got != c.want {
			t.Errorf("%s goes to %q, %v; want %q", c.file.Name, got, err, c.want)
		}
	}
}

func TestProjectIsNeverTheHome(t *testing.T) {
	top := enterProject(t)
	t.Setenv("HOME", top+"/project")
	if _, err := New(bundlefile.NewEncoder(io.Discard), &Rules{Dir: top + "/project", Project: true}, nil, nil); err == nil {
		t.Error("the home directory was accepted")
	}
}
