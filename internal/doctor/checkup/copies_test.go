package checkup

import "testing"

func TestCopies(t *testing.T) {
	check(t, map[string]expect{
		"others have no room":  {copies(Short{Roots: 1, Copies: 2, Keeping: 4}, 0), Warn, "1 file or folder has too few copies (2)", "no room"},
		"fewer than could be":  {copies(Short{Roots: 12, Copies: 1, Keeping: 2}, 0), Warn, "12 files and folders have too few copies (one of them 1)", "only 2 live nodes keep copies: start another one"},
		"as many as there are": {copies(Short{Roots: 2, Copies: 2, Keeping: 2}, 0), OK, "2 files and folders have too few copies (one of them 2); only 2 live nodes", ""},
		"gone":                 {copies(Short{Roots: 3, Keeping: 2}, 0), Warn, "one of them none", "start the nodes again that are down"},
		"results":              {copies(Short{Results: 2, Copies: 1, Keeping: 3}, 0), Warn, "the results of 2 jobs have too few copies (one of them 1)", "no room"},
		"the only node":        {copies(Short{Results: 1, Copies: 1, Keeping: 1}, 0), OK, "the result of 1 job has too few copies (1); only one live node keeps copies", ""},
		"the only one left":    {copies(Short{Results: 1, Copies: 1, Keeping: 1}, 3), Warn, "the result of 1 job has too few copies (1)", "start another one"},
		"both":                 {copies(Short{Roots: 1, Copies: 1, Results: 1, Keeping: 1}, 0), OK, "1 file or folder and the result of 1 job have too few copies (one of them 1); only one live node keeps copies", ""},
	})
	if got := copies(Short{Keeping: 1}, 0); got != nil {
		t.Errorf("%s", list(got))
	}
}
