package checkup

import (
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestCopies(t *testing.T) {
	check(t, map[string]expect{
		"other nodes are full": {copies(api.Short{Roots: 1, Copies: 2, Keeping: 4}, 0), Warn, "1 file or folder has too few copies (2)", "nodes are full"},
		"fewer copies than nodes": {
			copies(api.Short{Roots: 12, Copies: 1, Keeping: 2}, 0), Warn,
			"12 files and folders have too few copies (lowest: 1)", "only 2 live nodes keep copies: add a node",
		},
		"a copy on every node": {
			copies(api.Short{Roots: 2, Copies: 2, Keeping: 2}, 0), OK, "2 files and folders have too few copies (lowest: 2); only 2 live nodes", "",
		},
		"gone": {copies(api.Short{Roots: 3, Keeping: 2}, 0), Warn, "lowest: none", "restart the nodes that are down"},
		"results": {
			copies(api.Short{Results: 2, Copies: 1, Keeping: 3}, 0), Warn, "the results of 2 jobs have too few copies (lowest: 1)", "nodes are full",
		},
		"the only node": {
			copies(api.Short{Results: 1, Copies: 1, Keeping: 1}, 0), OK, "the result of 1 job has too few copies (1); only one live node keeps copies", "",
		},
		"the only one left": {copies(api.Short{Results: 1, Copies: 1, Keeping: 1}, 3), Warn, "the result of 1 job has too few copies (1)", "add a node"},
		"both": {
			copies(api.Short{Roots: 1, Copies: 1, Results: 1, Keeping: 1}, 0), OK,
			"1 file or folder and the result of 1 job have too few copies (lowest: 1); only one live node keeps copies", "",
		},
	})
	if got := copies(api.Short{Keeping: 1}, 0); got != nil {
		t.Errorf("%s", list(got))
	}
}
