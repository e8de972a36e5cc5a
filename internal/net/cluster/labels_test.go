package cluster

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestAutomaticLabels(t *testing.T) {
	for _, labels := range [][]string{nil, {"gpu"}} {
		all := WithPlatform(labels, "linux", "amd64")
		own, platform := splitLabels(all)
		if !slices.Contains(all, protocol.LabelResident) || !slices.Equal(own, labels) || !slices.Equal(platform, []string{"os=linux", "arch=amd64"}) {
			t.Errorf("%q become %q, and are shown as %q and %q", labels, all, own, platform)
		}
	}
}
