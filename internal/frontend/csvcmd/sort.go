package csvcmd

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// Order is the order of a sort.
type Order struct {
	Keys    []string // the arguments of -k; without any, all columns from left to right
	Letters string   // ordering options of sort(1), for keys that have none
	Unique  bool     // keep only the first row of each key
}

// Sort returns the stages that sort a table. It sets s.Source itself.
func Sort(s flow.Sorting, t Table, o Order) ([]api.StageSpec, error) {
	keys := ops.RowKeys{Width: len(t.columns)}
	add := func(first, last int, letters string) {
		letters = cmp.Or(letters, o.Letters)
		for i := first; i <= last; i++ {
			keys.By = append(keys.By, table.SortKey{
				Field: i, Descending: strings.Contains(letters, "r"), Letters: strings.NewReplacer("r", "", "t", "").Replace(letters),
				Text: strings.Contains(letters, "t"),
			}.For(t.columns[i]))
		}
	}
	if len(o.Keys) == 0 {
		add(0, len(t.columns)-1, "")
	}
	for _, key := range o.Keys {
		first, last, letters, err := parseKey(t.columns, key)
		if err != nil {
			return nil, fmt.Errorf("-k %s: %w", key, err)
		}
		add(first, last, letters)
	}
	if _, err := table.NewOrder(keys.By, keys.Width); err != nil {
		return nil, err
	}
	s.Source = t.source
	return flow.Then(flow.SortRows(s, keys, o.Unique), write(t.columns, t.comma, "")), nil
}

const letters = `([rt` + table.SortLetters + `]*)`

var (
	namedKey    = regexp.MustCompile(`(?s)^(.*):` + letters + `$`)
	numberedKey = regexp.MustCompile(`^([0-9]{1,9})` + letters + `(?:,([0-9]{1,9})` + letters + `)?$`)
)

// parseKey parses COLUMN[:OPTIONS], or a key of sort(1) such as 2,3nr. It returns a range of columns.
func parseKey(columns table.Schema, key string) (first, last int, letters string, err error) {
	if first, err = find(columns, key); err == nil {
		return first, first, "", nil
	}
	if m := namedKey.FindStringSubmatch(key); m != nil {
		first, err = find(columns, m[1])
		return first, first, m[2], err
	}
	m := numberedKey.FindStringSubmatch(key)
	if m == nil {
		return 0, 0, "", fmt.Errorf("%w; options follow a colon, as in -k amount:r, and each column needs its own -k", err)
	}
	first, _ = strconv.Atoi(m[1]) // the pattern admits only small numbers
	last, _ = strconv.Atoi(cmp.Or(m[3], m[1]))
	if first < 1 || last < first || last > len(columns) {
		return 0, 0, "", fmt.Errorf("the columns are numbered from 1 to %d: %s", len(columns), table.ListNames(columns.Names()))
	}
	return first - 1, last - 1, m[2] + m[4], nil
}
