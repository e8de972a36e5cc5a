package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// rankFacts returns the rows of a job on several nodes.
func rankFacts(st node.JobStatus, known render.Names) [][]string {
	var rows render.Facts
	rows.Add("ranks", render.RankLayout(st.Ranks))
	for _, a := range st.Attempts {
		task := ""
		if st.Parts > 1 {
			task = "task " + termtext.Printable(a.Task) + ": "
		}
		for _, r := range a.Ranks {
			text := task + termtext.Printable(string(r.State)) + " on " + known.Short(r.Node)
			if r.Host != "" {
				text += ", as " + termtext.Printable(r.Host)
			}
			rows.Add("rank "+strconv.Itoa(r.Rank), text)
		}
		for _, l := range a.Links {
			rows.Add("link", task+render.RankLink(l))
		}
	}
	return rows
}

var errNegativeRank = errors.New("--rank must not be negative; the first rank is 0")

// checkRank fails unless a job's scripts have a rank.
func checkRank(ctx context.Context, c *localapi.Client, job protocol.CID, rank int) error {
	st, err := c.JobStatus(ctx, job)
	switch {
	case err != nil:
		return err
	case st.Ranks.Nodes == 0 && rank > 0:
		return fmt.Errorf("job %s runs each task on one node, so it has no rank %d", job, rank)
	case rank > 0 && rank >= st.Ranks.Nodes:
		return fmt.Errorf("job %s has no rank %d; its last is %d", job, rank, st.Ranks.Nodes-1)
	}
	return nil
}

var rankTag = regexp.MustCompile(`^\[rank [0-9]+\] `)

// ofRank returns the lines of a log that pass the filter, without their tags. Those that have none are the first rank's.
func (p logPrinter) ofRank(log string) string {
	if p.rank == nil {
		return log
	}
	log = strings.ReplaceAll(log, "\r[rank ", "\r\n[rank ") // each step of a progress bar has a tag
	var b strings.Builder
	for line := range strings.Lines(log) {
		tag := rankTag.FindString(line)
		if cmp.Or(tag, shellcmd.RankTag(0)) == shellcmd.RankTag(*p.rank) {
			b.WriteString(line[len(tag):])
		}
	}
	return b.String()
}
