package main

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

// acceptUnixFlags adds hidden flags that the Unix command of the same name has and that change nothing here,
// as in ls -lah. Otherwise -h would print the help.
func acceptUnixFlags(cmd *cobra.Command, options ...string) {
	cmd.Flags().Bool("help", false, "help for "+cmd.Name())
	for _, name := range options {
		cmd.Flags().BoolP(name, name[:1], false, "accepted for compatibility; always on")
		_ = cmd.Flags().MarkHidden(name) // the flag exists
	}
}

// printRows prints a table with a heading. If err left no other rows, it prints nothing.
func printRows(x *invocation, rows [][]string, err error) error {
	if err != nil && len(rows) == 1 {
		return err
	}
	return errors.Join(x.table(rows), err)
}

// shownName returns name with a suffix that marks directories and links.
func shownName(name string, i node.FileInfo) string {
	switch name = termtext.Printable(name); {
	case i.Kind == node.KindFolder && name != "/":
		return name + "/"
	case i.Kind == node.KindLink:
		return name + "@"
	}
	return name
}

func longRows(all []node.FileInfo, paths bool) [][]string {
	rows := [][]string{{"MODE", "COPIES", "SIZE", "CHANGED", "NAME", "CID"}}
	for _, i := range all {
		name := path.Base(i.Path)
		if paths {
			name = i.Path
		}
		copies, size, cid := "-", "-", "-"
		switch i.Kind {
		case node.KindFolder:
		case node.KindLink:
			cid = "-> " + i.Target
		default:
			copies, size, cid = copiesOf(i), quantity.FormatBytes(i.Size), i.CID.String()
		}
		rows = append(rows, []string{modeOf(i), copies, size, i.ModTime.Local().Format(time.DateTime), shownName(name, i), cid})
	}
	return rows
}

// modeOf formats a mode as ls -l does.
func modeOf(i node.FileInfo) string {
	kind := map[node.FileKind]string{node.KindFolder: "d", node.KindLink: "l"}[i.Kind]
	return cmp.Or(kind, "-") + iofs.FileMode(i.Mode).Perm().String()[1:]
}

// copiesOf formats a file's number of copies, with the target if there are too few.
func copiesOf(i node.FileInfo) string {
	switch {
	case i.Segments != nil && i.Segments.Copies < i.Copies:
		return fmt.Sprintf("%d of %d, spread", i.Segments.Copies, i.Copies)
	case i.Segments != nil:
		return fmt.Sprintf("%d, spread", i.Segments.Copies)
	case i.Holders == nil:
		return fmt.Sprintf("? of %d", i.Copies)
	case len(i.Holders) < i.Copies:
		return fmt.Sprintf("%d of %d", len(i.Holders), i.Copies)
	}
	return strconv.Itoa(len(i.Holders))
}

// holdersOf is like copiesOf, followed by the names of the holders.
func holdersOf(i node.FileInfo, known render.Names) string {
	on := render.Map(i.Holders, known.Of)
	if len(on) == 0 || i.Segments != nil {
		return copiesOf(i)
	}
	slices.Sort(on)
	return copiesOf(i) + ", on " + strings.Join(on, ", ")
}

// segmentRows describes where the segments of a spread file are, and how safe that makes it.
func segmentRows(s *node.Segments, known render.Names) [][]string {
	var on []string
	for id, n := range s.Holders {
		on = append(on, fmt.Sprintf("%s has %d", known.Of(id), n))
	}
	slices.Sort(on)
	if s.Count == 0 {
		return [][]string{{"safety", safetyOf(s)}}
	}
	return [][]string{{"segments", fmt.Sprintf("%d: %s", s.Count, strings.Join(on, ", "))}, {"safety", safetyOf(s)}}
}

// safetyOf says how many more failures spread content survives.
func safetyOf(s *node.Segments) string {
	switch {
	case s.Copies == 0 && s.Missing > 0:
		return fmt.Sprintf("unreadable: %d of %d segments missing; start the nodes that are down", s.Missing, s.Count)
	case s.Copies == 0:
		return "unreadable: no live node has the list of its segments; start the nodes that are down"
	case s.Copies == 1:
		return "unreadable if one node is lost"
	}
	return "survives the loss of any " + quantity.Count(s.Copies-1, "node")
}

func newFSStat(a *app) *cobra.Command {
	return a.define(command{
		use:     "stat PATH...",
		short:   "Show a file's details and the nodes that hold it",
		example: "meshnode fs stat /data/logs/a.log --json",
		args:    atLeast(1, "paths"),
		json:    true,
		onNode: onMatches(func(x *invocation) error {
			known := x.names()
			return eachPath(x, x.args, func(name string) error {
				i, err := x.tree.StatHolders(x.ctx, name)
				if err != nil || x.json {
					return x.printJSON(i, err)
				}
				rows := [][]string{{"path", i.Path}, {"kind", string(i.Kind)}}
				switch i.Kind {
				case node.KindFile:
					size := fmt.Sprintf("%s (%d bytes)", quantity.FormatBytes(i.Size), i.Size)
					rows = append(rows, []string{"CID", i.CID.String()}, []string{"size", size}, []string{"copies", holdersOf(i, known)})
					if i.Segments != nil {
						rows = append(rows, segmentRows(i.Segments, known)...)
					}
				case node.KindLink:
					rows = append(rows, []string{"target", i.Target})
				}
				if i.By != "" {
					rows = append(rows, []string{"mode", modeOf(i)},
						[]string{"changed", i.ModTime.Local().Format(time.DateTime)}, []string{"written by", known.Of(i.By)})
				}
				return x.table(rows)
			})
		}),
	})
}

func newFSTree(a *app) *cobra.Command {
	return a.define(command{
		use:     "tree [PATH]",
		short:   "Print a folder as a tree",
		example: "meshnode fs tree /data",
		args:    between(0, 1, "at most one path"),
		onNode: onTree(func(x *invocation) error {
			name := firstOr(x.args, "/")
			info, err := x.tree.Stat(x.ctx, name)
			if err != nil {
				return err
			}
			d := treePrinter{invocation: x}
			fmt.Fprintln(x.out, shownName(info.Path, info))
			if info.Kind == node.KindFolder {
				if err := d.draw(info.Path, ""); err != nil {
					return err
				}
			}
			return x.printf("\n%s, %s, %s\n", quantity.Count(d.directories, "folder"), quantity.Count(d.files, "file"), quantity.FormatBytes(d.bytes))
		}),
	})
}

// treePrinter prints a directory recursively and totals its contents.
type treePrinter struct {
	*invocation
	directories, files int
	bytes              int64
}

func (d *treePrinter) draw(directory, margin string) error {
	in, err := d.tree.List(d.ctx, directory)
	if err != nil {
		return err
	}
	for n, i := range in {
		branch, below := "├── ", "│   "
		if n == len(in)-1 {
			branch, below = "└── ", "    "
		}
		fmt.Fprintln(d.out, margin+branch+shownName(path.Base(i.Path), i))
		if i.Kind != node.KindFolder {
			d.files++
			d.bytes += i.Size
			continue
		}
		d.directories++
		if err := d.draw(i.Path, margin+below); err != nil {
			return err
		}
	}
	return nil
}

func newFSUsage(a *app) *cobra.Command {
	cmd := a.define(command{
		use:     "du [PATH...]",
		short:   "Show the total size of files",
		details: `Each path counts once, regardless of how many copies the mesh stores.`,
		example: "meshnode fs du '/data/*'",
		json:    true,
		onNode: onMatches(func(x *invocation) error {
			if len(x.args) == 0 {
				x.args = []string{"/"}
			}
			type usage struct {
				Path  string `json:"path"`
				Bytes int64  `json:"bytes"`
				Files int    `json:"files"`
			}
			all := []usage{}
			rows := [][]string{{"SIZE", "FILES", "PATH"}}
			err := eachPath(x, x.args, func(name string) error {
				u := usage{Path: name}
				err := node.WalkTree(x.ctx, x.tree, name, func(i node.FileInfo) error {
					if i.Kind == node.KindFile {
						u.Bytes, u.Files = u.Bytes+i.Size, u.Files+1
					}
					return nil
				})
				if err == nil {
					all = append(all, u)
					rows = append(rows, []string{quantity.FormatBytes(u.Bytes), strconv.Itoa(u.Files), u.Path})
				}
				return err
			})
			if x.json {
				return errors.Join(render.JSON(x.out, all), err)
			}
			return printRows(x, rows, err)
		}),
	})
	acceptUnixFlags(cmd, "human-readable", "summarize")
	return cmd
}

func newFSFind(a *app) *cobra.Command {
	var name, kind string
	var larger int64
	cmd := a.define(command{
		use:     "find [PATH]",
		short:   "Find paths by name, type or size",
		example: "meshnode fs find /data --name '*.log' --type f\nmeshnode fs find / --larger 100MiB",
		args:    between(0, 1, "at most one path"),
		onNode: onTree(func(x *invocation) error {
			kinds := map[string]node.FileKind{"f": node.KindFile, "d": node.KindFolder, "l": node.KindLink, "": ""}
			want, known := kinds[kind]
			if _, err := path.Match(name, ""); err != nil || !known {
				return x.usagef("--type must be f, d or l, and --name a valid pattern with *, ? and [...]")
			}
			return node.WalkTree(x.ctx, x.tree, firstOr(x.args, "/"), func(i node.FileInfo) error {
				fits := true
				if name != "" {
					fits, _ = path.Match(name, path.Base(i.Path)) // the pattern was validated above
				}
				rightKind := want == "" || i.Kind == want
				if fits && rightKind && i.Size >= larger {
					return x.println(termtext.Printable(i.Path))
				}
				return nil
			})
		}),
	})
	cmd.Flags().StringVar(&name, "name", "", "pattern that the file name must match")
	cmd.Flags().StringVar(&kind, "type", "", "f for files, d for folders, l for symbolic links")
	cmd.Flags().Var(flagvalue.Size(&larger), "larger", "minimum file size")
	return cmd
}
