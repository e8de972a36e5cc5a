package client

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

func TestLastWipeOut(t *testing.T) {
	minute := func(n int) time.Time {
		if n == 0 {
			return time.Time{}
		}
		return time.Unix(1e9, 0).Add(time.Duration(n) * time.Minute)
	}
	// A node is s for a server or l for a laptop, and the minute at which it went offline.
	for _, c := range []struct {
		about, nodes string
		want         int
	}{
		{"all answer", "s s s", 0},
		{"one of two", "s s1", 0},
		{"two of three", "s s1 s1", 0},
		{"three at once", "s s s1 s2 s3", 3},
		{"three with time to repair", "s s s1 s100 s200", 0},
		{"an earlier outage still counts", "s s1 s1 s1 s500", 1},
		{"the later of two outages", "s s1 s1 s1 s500 s500 s501", 501},
		{"the only store, seen from a client", "s7", 7},
		{"closed laptops beside a server", "s l1 l1 l1 l1", 0},
		{"a laptop and its only server", "l s1", 0},
		{"a laptop that has no place among three servers", "l s1 s1 s1", 1},
		{"two servers and a laptop that has long been closed", "l l1 s900 s900", 900},
		{"but not for weeks", "l l1 s90000 s90000", 0},
		{"a replaced server leaves its place to a laptop", "l l900 l900 s1 s900", 900},
		{"laptops alone", "l l1 l1 l1", 1},
		{"laptops alone are replaced like servers", "l l1 l100 l200", 0},
	} {
		var stores []store
		for node := range strings.FieldsSeq(c.nodes) {
			left, _ := strconv.Atoi(node[1:])
			stores = append(stores, store{isPortable: node[0] == 'l', left: minute(left)})
		}
		if got := lastWipeOut(stores); !got.Equal(minute(c.want)) {
			t.Errorf("%s: got %v, want %v", c.about, got, minute(c.want))
		}
	}
}

// Only the last member knows the job. This node's own answer, which comes at once, must not end the wait.
func TestListWaitsForASlowMember(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		clients, mesh := startClients(t, nil, nil, nil, numbered(0, 1, 1, protocol.StateFinal, ""))
		mesh.Net.Hang(2)
		time.AfterFunc(3*time.Second, func() { mesh.Net.Resume(2) })

		list, err := clients[0].List(t.Context(), jobquery.Query{})
		if err != nil || len(list.Jobs) != 1 || jobquery.CheckWhole(list) != nil {
			t.Errorf("got %+v, %v; want a whole list of one job", list, err)
		}
	})
}

func TestListSaysWhetherItIsWhole(t *testing.T) {
	die := func(members ...int) func(*clustertest.Mesh) {
		return func(mesh *clustertest.Mesh) {
			for _, i := range members {
				mesh.Kill(i)
			}
		}
	}
	for _, c := range []struct {
		about   string
		fault   func(*clustertest.Mesh)
		isWhole bool
	}{
		{"two nodes are killed", die(2, 3), true},
		{"three nodes are killed", die(2, 3, 4), false},
		{"a live node hangs", func(mesh *clustertest.Mesh) { mesh.Net.Hang(4) }, false},
		{"a node hangs until it is suspected", func(mesh *clustertest.Mesh) {
			mesh.Net.Hang(4)
			time.AfterFunc(time.Second, func() { mesh.SetState(4, view.StateSuspect) })
		}, true},
		{"a node hangs that does not store", func(mesh *clustertest.Mesh) {
			mesh.SetRoles(4, protocol.RoleWork)
			mesh.Net.Hang(4)
		}, true},
	} {
		t.Run(c.about, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				clients, mesh := startClients(t, nil, nil, nil, nil, nil, nil)
				c.fault(mesh)
				defer mesh.Net.Resume(4)

				list, err := clients[0].List(t.Context(), jobquery.Query{})
				jobtest.Must(t, err)
				if err := jobquery.CheckWhole(list); errors.Is(err, api.ErrUnreachable) == c.isWhole {
					t.Errorf("the list %+v: got %v", list, err)
				}
				var last error
				for _, last = range clients[0].Pages(t.Context(), protocol.JobFilter{}) {
				}
				if errors.Is(last, api.ErrUnreachable) == c.isWhole {
					t.Errorf("the pages end with %v", last)
				}
			})
		})
	}
}

func TestListReportsTheGapsOfAnotherRegion(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		region := func(i int) string { return fmt.Sprint("r", min(i, 1)) }
		clients, mesh := startClients(t, region, nil, nil, nil, nil, nil)
		for killed := range 5 {
			list, err := clients[0].List(t.Context(), jobquery.Query{})
			if isWhole := jobquery.CheckWhole(list) == nil; err != nil || isWhole != (killed < protocol.DefaultCopies) {
				t.Errorf("without %d of the 4 nodes of a region: got %+v, %v", killed, list, err)
			}
			if killed < 4 {
				mesh.Kill(killed + 1)
			}
		}
	})
}
