package flagvalue

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestRequirementRoundTrip(t *testing.T) {
	for _, text := range []string{
		"gpu=0.25", "gpu=0.007", "gpu=0.333,gpu-mem=20GiB",
		"cpu=2,mem=1GiB,gpu=2,resource=license=2,resource=usb=1,node=attic,node=barn,label=zone=attic",
	} {
		var r Requirement
		if err := r.Set(text); err != nil || r.String() != text || protocol.Require(r).Check() != nil {
			t.Errorf("%s: got %s, %v", text, &r, err)
		}
	}
}

func TestBadRequirements(t *testing.T) {
	for text, want := range map[string]string{
		"gpu=0": "fraction", "gpu=1.5": "fraction", "gpu=NaN": "fraction", "gpu=65": "1 to 64", "gpu=1,gpu=1": "twice",
		"resource=license": "NAME=N", "resource=a b=1": "NAME=N", "resource=license=0": "from 1", "resource=GPU=1": "built in",
		"resource=a=1,resource=a=2": "twice", "node=": "name or ID",
	} {
		if err := new(Requirement).Set(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
