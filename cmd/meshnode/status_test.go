package main

import (
	"bytes"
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
		if err := render.Table(&out, fullStatus{Status: node.Status{Name: "a"}, Short: short}.rows()); err != nil {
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
