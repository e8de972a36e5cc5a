package checkup

import (
	"fmt"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/protocol"
)

// TestCommonProblems checks that the most common problems are reported with a useful hint.
func TestCommonProblems(t *testing.T) {
	silent := failed(dial.CauseSilent, "192.168.1.7:4001", nil)
	newer := alive("kitchen")
	newer.Version = "v2"
	any := mesh.Health{Listen: []string{"0.0.0.0:4001"}, Accepted: 1}
	otherMesh := failed(dial.CauseTurnedAway, "", fmt.Errorf("dial: %w", &auth.RefusedError{Reason: protocol.ErrWrongMesh, Text: "a member of another mesh"}))
	job := protocol.NewCID(protocol.CodecRaw, []byte("job"))
	check(t, map[string]expect{
		"no member is reachable": {
			peers(mesh.Health{Contacts: []mesh.Contact{dead("kitchen", silent)}}, noon), Bad, "the only other member cannot be reached", "start one of them",
		},
		"a firewall closes the port": {port(any, ReachPrivate), Warn, "other members cannot connect", "tcp port 4001"},
		"a clock is 5 minutes off":   {clock(noon, []time.Duration{5 * time.Minute, 5 * time.Minute}), Bad, "5m0s behind", "set this machine's clock"},
		"a full disk": {
			space(Store{Dir: "d", Disk: disk.Space{Total: 1 << 40}, Full: fmt.Errorf("the disk is full")}), Bad, "the disk is full", "free some space",
		},
		"a certificate expires tomorrow": {certificate(noon.Add(24*time.Hour), protocol.AllRoles(), noon), Warn, "expires in 24 hours", "meshnode invite"},
		"another version":                {versions(mesh.Health{Contacts: []mesh.Contact{newer}}, "v1"), Warn, "kitchen (", "install the same"},
		"two machines with one identity": {
			identities(mesh.Health{Twin: &api.Twin{Name: "copy"}}), Bad, "another node runs with this node's identity", "in a new directory",
		},
		"a token of another mesh": {
			peers(mesh.Health{Newcomer: true, Contacts: []mesh.Contact{dead("kitchen", otherMesh)}}, noon), Bad, "a member of another mesh", "--dir",
		},
		"files with one copy": {
			copies(api.Short{Roots: 3, Copies: 1, Keeping: 4}, 0), Warn, "3 files and folders have too few copies (lowest: 1)", "nodes are full",
		},
		"a job needs a missing label": {
			jobs([]Waiting{{Job: job, Name: "train", Why: "no live node has the label gpu"}}), Warn, "no live node has the label gpu", "meshnode job explain",
		},
	})
}
