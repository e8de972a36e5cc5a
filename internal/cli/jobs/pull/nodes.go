package pull

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// A member that has just started gets reportWait to say what it offers.
	reportWait = 3 * time.Second
	reportPoll = 100 * time.Millisecond
	// maxNamedNodes bounds the nodes that a refusal names.
	maxNamedNodes = 5
)

// Architectures returns those of the members that can run images and have the names and labels of a requirement.
// It fails with the remedy if no member suits. Offline members count, because a job may wait for them.
func Architectures(ctx context.Context, c *localapi.Client, need protocol.Require) ([]string, error) {
	for deadline := time.Now().Add(reportWait); ; {
		peers, _, err := c.AllPeers(ctx)
		if err != nil {
			return nil, err
		}
		if err := checkReleases(peers); err != nil {
			return nil, err
		}
		if archs := architectures(peers, need); len(archs) > 0 {
			return archs, nil
		}
		if !slices.ContainsFunc(peers, hasNotReported) || time.Now().After(deadline) {
			return nil, refusal(peers, need)
		}
		if !lifetime.Sleep(ctx, reportPoll) {
			return nil, context.Cause(ctx)
		}
	}
}

// checkReleases fails if a node of an earlier release would handle the job. Such a node accepts the label of images
// from its owner, and its own messages even suggest that. It would then run the commands without their image.
func checkReleases(peers []api.Peer) error {
	if slices.ContainsFunc(peers, func(p api.Peer) bool { return p.Self && sbatch.NodeOf(p).Outdated }) {
		return fmt.Errorf("%w, and does not support --image", route.ErrOldNode)
	}
	for _, p := range peers {
		if isEarlier(p) && p.Live() && slices.Contains(sbatch.NodeOf(p).Labels, protocol.LabelImages) {
			err := fmt.Errorf("node %s runs an earlier release, but has the label %s, so it would run the job without its image",
				render.Printable(p.Name), protocol.LabelImages)
			return clierr.WithHint(err, "update that node, or start it without the label")
		}
	}
	return nil
}

// isEarlier reports whether a member runs a release from before images.
func isEarlier(p api.Peer) bool {
	labels := sbatch.NodeOf(p).Labels
	hasRoom := len(labels) < protocol.MaxLabels // for all automatic labels
	return hasRoom && !protocol.ByLabels(labels).Has(protocol.FeatureSchedules)
}

// WhyNoImages says why a member that runs commands cannot run images. The text follows the member's name.
func WhyNoImages(p api.Peer) string {
	isLinux := slices.Contains(p.Platform, "os=linux")
	hasArch := slices.Contains(p.Platform, "arch=amd64") || slices.Contains(p.Platform, "arch=arm64")
	isSupported := isLinux && hasArch
	switch {
	case len(p.Platform) > 0 && !isSupported:
		return "is not on Linux with amd64 or arm64, which images need"
	case isEarlier(p):
		return "runs a release without images (update it)"
	case len(sbatch.NodeOf(p).Labels) >= protocol.MaxLabels && !protocol.ByLabels(p.Capabilities).Has(protocol.FeatureAllLabels):
		return "has too many labels to offer images (start it with fewer)"
	}
	return "lacks the namespaces or the overlay mounts that images need (meshnode doctor there says what to change)"
}

func hasNotReported(p api.Peer) bool { return p.Live() && p.Slots > 0 && len(p.Kinds) == 0 }

func runsImages(p api.Peer) bool { return slices.Contains(p.Capabilities, protocol.LabelImages) }

// architectures is sorted, so that the same mesh gives the same description of an image.
func architectures(peers []api.Peer, need protocol.Require) (archs []string) {
	for _, p := range peers {
		if !runsImages(p) || !sbatch.NodeOf(p).Suits(need) {
			continue
		}
		for _, label := range p.Platform {
			if arch, ok := strings.CutPrefix(label, "arch="); ok {
				archs = append(archs, arch)
			}
		}
	}
	slices.Sort(archs)
	return slices.Compact(archs)
}

// refusal says why no member suits a job with an image.
func refusal(peers []api.Peer, need protocol.Require) error {
	subject := "the nodes that run commands"
	named := slices.DeleteFunc(slices.Clone(peers), func(p api.Peer) bool { return !sbatch.NodeOf(p).Suits(protocol.Require{Nodes: need.Nodes}) })
	if len(need.Nodes) > 0 && len(named) > 0 && !slices.ContainsFunc(named, runsImages) {
		subject = "the required nodes"
		peers = named
	}

	var capable, others []string
	byReason := map[string][]string{}
	for _, p := range peers {
		if runsImages(p) {
			capable = append(capable, render.Printable(p.Name))
		} else if slices.Contains(p.Kinds, protocol.Exec) {
			others = append(others, render.Printable(p.Name))
			why := WhyNoImages(p)
			byReason[why] = append(byReason[why], render.Printable(p.Name))
		}
	}
	switch {
	case len(capable) > 0:
		return clierr.WithHint(fmt.Errorf("none of the nodes that run images (%s) has the name and labels that the job requires",
			quantity.JoinUpTo(capable, ", ", maxNamedNodes)), "see the nodes with: meshnode peer ls")
	case len(others) > 0:
		return clierr.WithHint(fmt.Errorf("none of %s (%s) can run an image", subject,
			quantity.JoinUpTo(others, ", ", maxNamedNodes)), listReasons(byReason))
	}
	return clierr.WithHint(errors.New("no node runs commands, so none can run an image"), "start a node on Linux with --sandbox or --allow-exec")
}

// listReasons gives each reason once, after the names of its nodes.
func listReasons(byReason map[string][]string) string {
	var parts []string
	for _, why := range slices.Sorted(maps.Keys(byReason)) {
		subject := quantity.JoinUpTo(byReason[why], ", ", maxNamedNodes)
		if len(byReason[why]) > 1 {
			subject = "each of " + subject
		}
		parts = append(parts, subject+" "+why)
	}
	return strings.Join(parts, "; ")
}
