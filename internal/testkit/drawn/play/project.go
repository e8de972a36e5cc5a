package play

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// backupDir is where a fetch puts the files that it replaces.
const backupDir = ".meshnode-backup/"

func (p *player) projectDir(n *model.Node) string {
	return filepath.Join(p.driver.Place(n.Name()).Home, "project")
}

func (p *player) project(n *model.Node) program.Dir { return program.Dir(p.projectDir(n)) }

func (p *player) createProject(n *model.Node) {
	for _, name := range story.Files[:story.Inputs] {
		p.project(n).Write(name, n.Project.NewEdit())
	}
}

// changeProject plays what a user does without meshnode.
func (p *player) changeProject(user *model.Node, op story.Op) bool {
	dir := p.project(user)
	content := dir.Read(op.Target)
	switch to := op.Value(story.To); {
	case op.Verb == story.Export:
		user.Project.Variable += "+"
	case op.Verb == story.Edit:
		dir.Write(op.Target, user.Project.NewEdit())
	case content == "":
		return false
	case op.Verb == story.Delete:
		dir.Write(op.Target, "")
	case to == "" || to == op.Target:
		return false
	default:
		path := filepath.Join(p.projectDir(user), to)
		must(os.MkdirAll(filepath.Dir(path), 0o777))
		must(os.Rename(filepath.Join(p.projectDir(user), op.Target), path))
	}

	p.meet(op.Words(), p.latestJobOf(user)...)
	return true
}

// latestJobOf returns a user's latest job, if there is one.
func (p *player) latestJobOf(user *model.Node) (latest []*model.Job) {
	for _, j := range p.mesh.Jobs {
		if j.Owner == user {
			latest = []*model.Job{j}
		}
	}
	return latest
}

// list reads a directory, except for the scripts.
func list(dir string) model.Listing {
	l := model.Listing{Files: program.Tree{}, Times: map[string]time.Time{}}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, ".sh") {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		content := program.Dir(dir).Read(name)
		if strings.HasPrefix(name, backupDir) {
			l.Backups = append(l.Backups, content)
		} else {
			l.Files[name] = content
			l.Times[name] = info.ModTime()
		}
		return nil
	})
	if !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
	return l
}

func must(err error) {
	if err != nil {
		panic(fmt.Errorf("using a user's directory: %w", err))
	}
}
