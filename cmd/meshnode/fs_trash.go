package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// maxPeopleNamed bounds the people that the question of --empty names.
const maxPeopleNamed = 5

func newFSTrash(a *app) *cobra.Command {
	var empty bool
	cmd := a.define(command{
		use:   "trash [PATH]",
		short: "List or empty the removed and overwritten files",
		details: `The trash keeps what was removed or overwritten for seven days. A node that is short of
space drops its copies earlier, the oldest first. PATH selects what was at or below that
path, and may be a pattern. On a terminal, --empty asks before it erases what other people
removed.`,
		example: "meshnode fs trash\nmeshnode fs trash /data --json\nmeshnode fs trash --empty",
		args:    between(0, 1, "at most one path"),
		json:    true,
		onNode: onTree(func(x *invocation) error {
			name := firstOr(x.args, "/")
			if empty {
				if err := confirmEmptying(x, name); err != nil {
					return err
				}
			}
			entries, err := route.Trash.Call(x.ctx, x.node, route.Name{Path: name, Permanent: empty})
			switch {
			case err != nil || x.json:
				return x.printJSON(entries, err)
			case len(entries) == 0:
				fmt.Fprintln(x.stderr, "nothing in the trash at "+termtext.Printable(name))
				return nil
			case empty:
				return x.println("deleted " + describeSize(entries))
			}
			return x.table(trashRows(entries, x.names()))
		}),
	})
	cmd.Flags().BoolVar(&empty, "empty", false, "delete those entries permanently, including those of other members")
	return cmd
}

// confirmEmptying fails if the trash at a path has something that other people removed, and the user at a terminal
// does not agree to erase it. Without a terminal it asks nothing.
func confirmEmptying(x *invocation, name string) error {
	if !render.CanConfirm(x.in, x.stderr) {
		return nil
	}
	entries, err := route.Trash.Call(x.ctx, x.node, route.Name{Path: name})
	if err != nil {
		return err
	}
	self, err := x.node.Status(x.ctx)
	if err != nil {
		return err
	}
	peers, err := x.node.Peers(x.ctx)
	if err != nil {
		return err
	}

	theirs, people := removedByOthers(entries, self.Owner(), peers)
	if len(theirs) == 0 {
		return nil
	}
	question := fmt.Sprintf("permanently erase %s (%s) that %s removed or overwrote?",
		quantity.CountAs(len(theirs), "entry", "entries"), describeSize(theirs), quantity.JoinUpTo(people, ", ", maxPeopleNamed))
	if render.Confirm(x.ctx, x.in, x.stderr, question) {
		return nil
	}
	return cause.WithHint(errors.New("nothing was erased"), "to erase only a part, give its path: "+x.Command()+" fs trash --empty PATH")
}

// removedByOthers returns the entries that other machines than self's have made, at least in part, and their owners.
func removedByOthers(entries []api.TrashEntry, self api.Owner, peers []api.Peer) (theirs []api.TrashEntry, people []string) {
	persons := map[peer.ID]string{}
	for _, p := range peers {
		persons[p.ID] = p.Person
	}
	names := render.NamesOf(peers)

	for _, e := range entries {
		owner := api.Owner{Node: e.By, Person: persons[e.By]}
		switch {
		case !self.Same(owner):
			people = append(people, termtext.Printable(names.Owner(owner)))
		case e.BySeveral:
			people = append(people, "other nodes")
		default:
			continue
		}
		theirs = append(theirs, e)
	}
	slices.Sort(people)
	return theirs, slices.Compact(people)
}

func describeSize(entries []api.TrashEntry) string {
	files, size := 0, int64(0)
	for _, e := range entries {
		files += e.Files
		size += e.Bytes
	}
	return fmt.Sprintf("%s, %s", quantity.Count(files, "file"), quantity.FormatBytes(size))
}

func trashRows(entries []api.TrashEntry, names render.Names) [][]string {
	rows := [][]string{{"PATH", "FILES", "SIZE", "WHEN", "BY", "ID", "HOW"}}
	for _, e := range entries {
		name, how := e.Path, "removed"
		if e.Kind == api.KindFolder {
			name += "/"
		}
		if e.Overwritten {
			how = "overwritten"
		}
		if e.Missing > 0 {
			how += "; no live node has " + quantity.Count(e.Missing, "file")
		}
		when := e.Removed.Local().Format(time.DateTime)
		rows = append(rows, []string{name, strconv.Itoa(e.Files), quantity.FormatBytes(e.Bytes), when, names.Of(e.By), e.ID, how})
	}
	return rows
}
