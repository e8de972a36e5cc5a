package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
)

// A Go function is identified as NAME@VERSION. If its name has no version, the version is the hash
// of the binary, so only identical builds share it. Nodes with different builds then do no work for
// each other. Each logs this once, and the error of a job that finds no worker mentions it.

// buildCheckEvery is how often a node looks for other builds of its program.
const buildCheckEvery = 10 * time.Second

// buildVersion matches a version that was derived from a binary.
var buildVersion = regexp.MustCompile(`^[0-9a-f]{16}$`)

var binaryVersion = sync.OnceValue(func() string {
	name, err := os.Executable()
	if err != nil {
		return "unknown"
	}
	f, err := os.Open(name)
	if err != nil {
		return "unknown"
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "unknown"
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
})

// FuncID returns the ID of a function of this program. A non-empty build replaces the hash of the
// binary.
func FuncID(name, build string) string {
	switch {
	case strings.Contains(name, "@"):
		return name
	case build != "":
		return name + "@" + build
	}
	return name + "@" + binaryVersion()
}

// ResolveFunc returns the ID of this program's function with the given name, or else of the only
// such function in the region. It fails with api.ErrNoCapableNode and api.ErrInput.
func (c *Cluster) ResolveFunc(name string) (string, error) {
	switch id, own := c.cfg.Funcs[name]; {
	case name == "":
		return "", fmt.Errorf("%w: the function name must not be empty", api.ErrInput)
	case own:
		return id, nil
	case strings.Contains(name, "@"):
		return name, nil
	}
	var found []string
	for _, n := range c.Nodes() {
		for _, f := range n.Has.Funcs {
			if strings.HasPrefix(f, name+"@") && !slices.Contains(found, f) {
				found = append(found, f)
			}
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("%w: no live node has a function %q registered; a program that embeds a node registers it in Config.Funcs",
			api.ErrNoCapableNode, name)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%w: function %q is registered in several versions; name one of %s, or %s",
		api.ErrInput, name, strings.Join(found, ", "), versionHint(name))
}

func nameOf(id string) string    { name, _, _ := strings.Cut(id, "@"); return name }
func versionOf(id string) string { _, version, _ := strings.Cut(id, "@"); return version }
func isBuild(id string) bool     { return buildVersion.MatchString(versionOf(id)) }

func versionHint(id string) string {
	return fmt.Sprintf("register the function as %q in every program, and raise the number when its results change", nameOf(id)+"@1")
}

// mismatch is a function that a member has from another build.
type mismatch struct {
	ours, theirs string
	member       view.Member
}

// mismatches compares functions with those of live members. Two explicit versions differ on
// purpose, so they are not a mismatch.
func (c *Cluster) mismatches(funcs []string) (out []mismatch) {
	for _, m := range c.Members() {
		if m.Self || m.State != view.StateAlive {
			continue
		}
		has, _ := c.capabilitiesOf(m)
		for _, ours := range funcs {
			if slices.Contains(has.Funcs, ours) {
				continue
			}
			for _, theirs := range has.Funcs {
				if nameOf(theirs) == nameOf(ours) && (isBuild(theirs) || isBuild(ours)) {
					out = append(out, mismatch{ours, theirs, m})
				}
			}
		}
	}
	return out
}

// describe returns comma-separated lists of the distinct functions and nodes in mismatches.
func describe(all []mismatch) (ours, theirs, nodes string) {
	list := func(field func(mismatch) string) string {
		var out []string
		for _, m := range all {
			out = append(out, field(m))
		}
		slices.Sort(out)
		return strings.Join(slices.Compact(out), ", ")
	}
	return list(func(m mismatch) string { return m.ours }),
		list(func(m mismatch) string { return m.theirs }),
		list(func(m mismatch) string { return m.member.Name })
}

// ExplainBuilds adds a hint to err if other nodes have different builds of the functions.
func (c *Cluster) ExplainBuilds(err error, funcs []string) error {
	all := c.mismatches(funcs)
	if len(all) == 0 {
		return err
	}
	ours, theirs, nodes := describe(all)
	return fmt.Errorf("%w; no other node has %s, because their programs are other builds: %s has %s; %s", err, ours, nodes, theirs, versionHint(all[0].ours))
}

// WatchBuilds logs one warning for each other build of this program that stays in the mesh for the
// grace period, which covers a rolling update. It returns when ctx is canceled.
func (c *Cluster) WatchBuilds(ctx context.Context, grace time.Duration) {
	funcs := c.Capabilities().Funcs
	if len(funcs) == 0 {
		return
	}
	type sighting struct {
		id     peer.ID
		boot   uint64
		theirs string
	}
	firstSeen, warned := map[sighting]time.Time{}, map[string]bool{}
	for lifetime.Sleep(ctx, buildCheckEvery) {
		now, current, due := time.Now(), map[sighting]time.Time{}, map[peer.ID]bool{}
		for _, m := range c.mismatches(funcs) {
			s := sighting{m.member.ID, m.member.Boot, m.theirs}
			current[s] = cmp.Or(firstSeen[s], now)
			if !warned[versionOf(m.theirs)] && now.Sub(current[s]) >= grace {
				due[m.member.ID] = true
			}
		}
		firstSeen = current
		c.Probe(ctx, slices.Collect(maps.Keys(due)), rpc.CallWait) // gossip may be from an earlier boot
		byVersion := map[string][]mismatch{}
		for _, m := range c.mismatches(funcs) {
			if version := versionOf(m.theirs); due[m.member.ID] && !warned[version] {
				byVersion[version] = append(byVersion[version], m)
			}
		}
		for version, all := range byVersion {
			warned[version] = true
			ours, theirs, nodes := describe(all)
			c.cfg.Logger.Warn("this program and that of other nodes are not the same build, so they do no work for each other: "+versionHint(all[0].ours),
				"functions", ours, "theirs", theirs, "nodes", nodes)
		}
	}
}
