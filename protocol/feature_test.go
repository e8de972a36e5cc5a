package protocol

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
)

// listedProtocols is the ProtocolBook of one peer.
type listedProtocols []libp2p.ID

func (l listedProtocols) SupportsProtocols(_ peer.ID, ids ...libp2p.ID) ([]libp2p.ID, error) {
	return slices.DeleteFunc(ids, func(id libp2p.ID) bool { return !slices.Contains(l, id) }), nil
}

func TestReleasedNodesHaveExactlyTheFirstLevel(t *testing.T) {
	labels := []string{
		"meshnode/preemption", "meshnode/checkpoints", "meshnode/schedules", "meshnode/sealed-env", "meshnode/places",
		"meshnode/environments", "meshnode/filesets", "meshnode/resident",
	}
	protocols := listedProtocols{
		"/meshnode/early/1", "/meshnode/segment/1", "/meshnode/space/1", "/meshnode/reach/1", "/meshnode/route/1",
		"/meshnode/load/1", "/meshnode/access/1", "/meshnode/manifest/7", "/meshnode/mark/1",
	}
	if got := levelLabeled.Labels(); !slices.Equal(got, labels) {
		t.Errorf("the first level has the labels %q", got)
	}
	for i, row := range features {
		f := Feature(i)
		has := func(labels []string, book listedProtocols) bool {
			return ByLabels(labels).Has(f) || ByProtocols(book, "").Has(f)
		}
		if has(nil, nil) || has(labels, protocols) != (row.level == levelLabeled) || !has(CurrentLevel.Labels(), protocols) {
			t.Errorf("feature %d is announced wrongly: %+v", f, row)
		}
	}
}

func TestFeaturesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/design/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Compatibility\n")
	for i := range features {
		if sign := Feature(i).Label() + string(Feature(i).Protocol()); !strings.Contains(section, "`"+sign+"` |") {
			t.Errorf("the table of features lacks %s", sign)
		}
	}
}
