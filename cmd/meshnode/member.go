package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newMember(a *app) *cobra.Command {
	return a.define(command{
		use:   "member",
		short: "List and remove members, and assign their owners",
		details: `A member is a node that has been admitted to the mesh, whether or not it is online. The
nodes of one person share their jobs, the names of those, and one fair share.`,
		example:     "meshnode member ls\nmeshnode member owner ada\nmeshnode member remove laptop",
		subcommands: []*cobra.Command{newMemberList(a), newMemberOwner(a), newMemberAccept(a), newMemberRemove(a)},
	})
}

func newMemberList(a *app) *cobra.Command {
	return a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List members and their roles",
		details: `The list shows each member's roles, certificate expiry and inviter, as known to this node,
followed by removed members. PERSON appears once a node has an owner, or asks for one. To see
which nodes are online, use meshnode peer ls.`,
		example: "meshnode member ls\nmeshnode member ls --json | jq -r '.[] | select(.roles | index(\"admin\")) | .id'",
		json:    true,
		onNode: func(x *invocation) error {
			known := x.names() // first, so that the node learns which ephemeral members of other regions are alive
			all, err := route.Members.Call(x.ctx, x.node, route.None{})
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			return x.table(memberRows(all, known))
		},
	})
}

func memberRows(all []node.Admission, known render.Names) [][]string {
	rows := [][]string{{"MEMBER", "ROLES", "UNTIL", "INVITED BY", "PERSON"}}
	var out [][]string
	for _, m := range all {
		if r := m.Removed; r != nil {
			what := "removed"
			if r.Compromised {
				what = "compromised"
			}
			out = append(out, []string{
				render.Names{m.ID: r.Name}.Of(m.ID), what, r.At.Local().Format(time.DateOnly), "removed by " + render.Names{r.By: r.ByName}.Of(r.By),
				ownershipText(m.Ownership),
			})
			continue
		}
		until := m.Until.Local().Format(time.DateOnly)
		if m.Until.Equal(protocol.Never()) {
			until = "-"
		}
		roles := strings.Join(m.Roles, ",")
		if m.Ephemeral {
			roles += " (ephemeral)"
		}
		rows = append(rows, []string{known.Of(m.ID), roles, until, inviterText(m.InvitedBy, known), ownershipText(m.Ownership)})
	}

	rows = append(rows, out...)
	if !slices.ContainsFunc(all, func(m node.Admission) bool { return m.Ownership != node.Ownership{} }) {
		for i, row := range rows {
			rows[i] = row[:len(row)-1]
		}
	}
	return rows
}

func inviterText(id peer.ID, known render.Names) string {
	if id == "" {
		return "- (founder)"
	}
	return known.Of(id)
}

func newMemberRemove(a *app) *cobra.Command {
	var o node.RemoveOptions
	cmd := a.define(command{
		use:     "remove NAME|ID",
		aliases: []string{"rm"},
		short:   "Remove a member permanently",
		details: `Use this for a machine that was lost or given away; it need not be online. Other nodes
disconnect it within seconds and never admit it again, and its tokens become invalid. Its
files, its results and the members that it invited remain. Its unfinished jobs are listed,
and --compromised cancels them. Removal requires the admin role.

To retire a working machine, run meshnode drain on it first. Keys that only it holds are lost.`,
		example: `meshnode member ls
meshnode member remove laptop
# The laptop was stolen: also remove the members that it invited.
meshnode member remove laptop --compromised --with-invited`,
		args: exactly(1, "the name or ID of a member, as member ls shows them"),
		json: true,
		onNode: func(x *invocation) error {
			known := x.names()
			id, err := findMember(x, x.args[0], known)
			if err != nil {
				return err
			}
			got, err := route.RemoveMember.Call(x.ctx, x.node, route.Removal{ID: id, RemoveOptions: o})
			if err != nil || x.json {
				err = x.printJSON(got, known.ReplaceInError(err))
			} else {
				err = x.printf("%s", removedText(known.Of(id), got, known)+remainingJobsText(x, id, got))
			}
			running := got.JobsError != "" || slices.ContainsFunc(got.Jobs, func(j api.OrphanedJob) bool { return !j.Canceled })
			if err == nil && o.Compromised && running {
				return cause.WithHint(errors.New("the member was removed, but some of its jobs may still be running"),
					"find them with: "+x.Command()+" job ls")
			}
			return err
		},
	})
	cmd.Flags().BoolVar(&o.Compromised, "compromised", false, "its key may be stolen: cancel its jobs, and stop accepting results that it signed")
	cmd.Flags().BoolVar(&o.WithInvited, "with-invited", false, "also remove the members that it invited, recursively")
	return cmd
}

func findMember(x *invocation, text string, known render.Names) (peer.ID, error) {
	all, err := route.Members.Call(x.ctx, x.node, route.None{})
	if err != nil {
		return "", err
	}
	id, err := resolve.Member(text, all, known)
	if err != nil {
		return "", cause.WithHint(err, "list the members with: "+x.Command()+" member ls")
	}
	return id, nil
}

func removedText(who string, got node.Removed, known render.Names) string {
	text := "removed " + who + ": " + notifiedText(got)
	if len(got.LetIn) > 0 {
		text += "it invited " + known.List(got.LetIn) + ", who remain members; remove any that you do not recognize\n"
	}
	if len(got.Accepted) > 0 {
		text += "it accepted " + known.List(got.Accepted) + ", which keep their owners; remove any that you do not recognize, with --compromised\n"
	}
	return text + render.KeyRecovery(got.Keys)
}

// remainingJobsText says what has become of a removed member's jobs, and how to control them.
func remainingJobsText(x *invocation, id peer.ID, got node.Removed) string {
	members, _ := route.Members.Call(x.ctx, x.node, route.None{}) // only advice depends on it
	at := slices.IndexFunc(members, func(m node.Admission) bool { return m.ID == id && m.Person != "" })
	if at < 0 || len(got.Jobs) == 0 || got.JobsError != "" {
		return orphanedText(got, x.Command()) + takeoverText(x, got.Jobs)
	}

	var text string
	for _, j := range got.Jobs {
		text += fmt.Sprintf("its job %q goes on (%s)\n", j.Name, j.Job)
	}
	person := members[at].Person
	text += fmt.Sprintf("the other machines of %s control its jobs", person)
	if len(machinesOf(x, person)) == 0 {
		text += fmt.Sprintf("; to add one, run: %s invite --person %s --roles submit", x.Command(), person)
	}
	return text + "\n"
}

// orphanedText says what has become of a removed member's jobs.
func orphanedText(got node.Removed, command string) (text string) {
	if got.JobsError != "" {
		text = "it may have jobs that are not listed here: " + got.JobsError + "\n"
	}
	for _, j := range got.Jobs {
		switch {
		case j.Canceled:
			text += fmt.Sprintf("canceled its job %s (%q)\n", j.Job, j.Name)
		case j.Error != "":
			text += fmt.Sprintf("could not cancel its job %s (%q): %s\n", j.Job, j.Name, j.Error)
		default:
			text += fmt.Sprintf("its job %q has not ended; to stop it, run: %s job cancel %s\n", j.Name, command, j.Job)
		}
	}
	return text
}

// takeoverText says how to take over the services among a removed member's jobs. It names the member by its short
// ID, which stays valid when a replacement takes the name.
func takeoverText(x *invocation, orphans []api.OrphanedJob) (text string) {
	goesOn := map[protocol.CID]bool{}
	for _, j := range orphans {
		if !j.Canceled && j.Error == "" {
			goesOn[j.Job] = true
		}
	}
	if len(goesOn) == 0 {
		return ""
	}

	query := api.JobQuery{States: []string{jobquery.Open}, SkipBacklog: true}
	open, _ := x.node.FindJobs(x.ctx, query) // only advice depends on it
	for _, st := range open.Jobs {
		if goesOn[st.Job] && st.Kind().Traits().Replicas {
			name := render.ShortID(st.Submitter) + "/" + st.Name
			text += fmt.Sprintf("to take over its service %q, run: %s submit --update --name %s FLAGS SCRIPT\n",
				st.Name, x.Command(), shellword.Quote(name))
		}
	}
	return text
}

// notifiedText reports how many members have learned of a removal or revocation.
func notifiedText(got node.Removed) string {
	if got.Live == 0 {
		return "no other member is connected; they will be notified when they connect\n"
	}
	return fmt.Sprintf("notified %d of %d connected members; the others will be notified when they reconnect\n", got.Told, got.Live)
}
