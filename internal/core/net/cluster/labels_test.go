package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestAutomaticLabels(t *testing.T) {
	for _, labels := range [][]string{nil, {"gpu"}} {
		all := WithPlatform(labels, "linux", "amd64")
		own, platform := splitLabels(all)
		if !slices.Contains(all, protocol.CurrentLevel.Label()) || !slices.Equal(own, labels) || !slices.Equal(platform, []string{"os=linux", "arch=amd64"}) {
			t.Errorf("%q become %q, and are shown as %q and %q", labels, all, own, platform)
		}
	}
}

func TestManyLabelsHideNoFeature(t *testing.T) {
	var own []string
	for len(own) < protocol.MaxLabels {
		own = append(own, fmt.Sprint("label", len(own)))
		all := WithPlatform(own, "linux", "amd64")
		var sent, got protocol.HeldAnswer
		sent.SetCapabilities(protocol.Needs{Labels: all})
		if err := protocol.DecodeMessageInto(protocol.Encode(sent), &got); err != nil || !got.Bounded() {
			t.Fatalf("with %d labels, the response is malformed: %v", len(own), err)
		}
		if labels := got.Capabilities().Labels; !slices.Equal(labels, all) {
			t.Errorf("with %d labels, an updated node sees %q", len(own), labels)
		}

		want := own // what an earlier release sees
		if room := protocol.MaxLabels - len(own); room >= 2 {
			want = slices.Concat(own, all[max(len(own), len(all)-room):])
		}
		if !slices.Equal(got.Can.Labels, want) {
			t.Errorf("with %d labels, an earlier release sees %q", len(own), got.Can.Labels)
		}
	}
}
