package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

func TestStatusShowsRejections(t *testing.T) {
	show := func(refused map[string]int64) string {
		var out bytes.Buffer
		if err := render.Table(&out, statusRows(node.Status{Name: "a", Refused: refused})); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for _, none := range []map[string]int64{nil, {}} {
		if got := show(none); strings.Contains(got, "refused") {
			t.Errorf("no messages were refused, but got:\n%s", got)
		}
	}
	got := show(map[string]int64{"not_a_member": 2, "malformed": 30, "bad_signature": 2})
	if !strings.Contains(got, "30 malformed, 2 bad signature, 2 not a member") {
		t.Errorf("got:\n%s", got)
	}
}

func TestStatusShowsMissingCopies(t *testing.T) {
	show := func(short *node.Short) string {
		var out bytes.Buffer
		if err := render.Table(&out, fullStatus{Name: "a", Short: short}.rows()); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for _, none := range []*node.Short{nil, {Keeping: 1}} {
		if got := show(none); strings.Contains(got, "copies") {
			t.Errorf("no copies are missing, but got:\n%s", got)
		}
	}
	want := "2 files and folders have too few copies (lowest: 1); only 2 live nodes keep copies: add a node"
	if got := show(&node.Short{Roots: 2, Copies: 1, Keeping: 2}); !strings.Contains(got, want) {
		t.Errorf("got:\n%s", got)
	}
}

func TestStatusShowsWhatOnlyLaptopsHold(t *testing.T) {
	tests := []struct {
		exposure node.Exposure
		want     string
	}{
		{},
		{
			node.Exposure{Members: 2, Portable: 2, Stationary: 1, Ranked: true},
			"2 portable nodes: if all of them left now, every file, key and job would stay available",
		},
		{
			node.Exposure{Members: 1, Portable: 1, Stationary: 1, Files: 3, Jobs: 1, Ranked: true, Full: []string{"nas"}},
			"1 portable node: if all of them left now, this would be unavailable: 3 files, 1 job; free some space on nas",
		},
	}
	for _, tt := range tests {
		var got string
		for _, row := range (fullStatus{Exposure: tt.exposure}).rows() {
			if row[0] == "laptops" {
				got = row[1]
			}
		}
		if got != tt.want {
			t.Errorf("%+v: got %q, want %q", tt.exposure, got, tt.want)
		}
	}
}

func TestPeerListSplitsTheLoadForPeople(t *testing.T) {
	peers := []node.Peer{{Name: "server", State: node.Alive, Running: 3, Queued: 5, Slots: 4}}
	for forPeople, want := range map[bool][]string{true: {"3/4", "5"}, false: {"3+5/4"}} {
		if row := peerRows(peers, false, forPeople)[1]; !slices.Equal(row[3:3+len(want)], want) {
			t.Errorf("for people: %t; got %q, want %q", forPeople, row, want)
		}
	}
}

func TestPeerListShowsPortableNodes(t *testing.T) {
	peers := []node.Peer{{Name: "server"}, {Name: "laptop"}}
	if head := peerRows(peers, false, false)[0]; slices.Contains(head, "PORTABLE") {
		t.Errorf("no node is portable, but the columns are %v", head)
	}
	peers[1].Portable = true
	rows := peerRows(peers, false, false)
	if at := slices.Index(rows[0], "PORTABLE"); at < 0 || rows[1][at] != "no" || rows[2][at] != "yes" {
		t.Errorf("got %v", rows)
	}
}
