package checkup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestPortables(t *testing.T) {
	if got := portables(api.Exposure{}, []string{"counter"}); got != nil {
		t.Errorf("a mesh without portable nodes has the findings %v", got)
	}
	lab := api.Exposure{Members: 5, Portable: 4, Stationary: 1, Ranked: true}
	for _, c := range []struct {
		change func(*api.Exposure)
		actors []string
		level  Level // of the last finding
		want   string
	}{
		{func(*api.Exposure) {}, nil, OK, "would stay available"},
		{func(e *api.Exposure) { e.Incomplete = true }, nil, Warn, "have not said yet"},
		{func(e *api.Exposure) { e.Stationary = 0 }, nil, Warn, "no stationary node is online"},
		{func(e *api.Exposure) { e.Files, e.Keys, e.Jobs = 2, 1, 3 }, nil, Warn, "unavailable: 2 files, 1 key or path, 3 jobs"},
		{func(e *api.Exposure) { e.Files, e.Full = 1, []string{"attic"} }, nil, Warn, "free some space on attic"},
		{func(*api.Exposure) {}, []string{"counter"}, Warn, `replicas are there: "counter"`},
	} {
		e := lab
		c.change(&e)
		got := portables(e, c.actors)
		if got[len(got)-1].Level != c.level || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: the findings are %v, want %q", e, got, c.want)
		}
	}
}
