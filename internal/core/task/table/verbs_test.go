package table

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// aggregate groups each part as a task would, merges the partial results, and returns the sorted rows.
func aggregate(g *Grouping, parts ...[]string) ([]string, error) {
	mergers := map[string]*Merger{}
	merge := func(line []byte) error {
		key, value, _ := bytes.Cut(line, []byte("\t"))
		if mergers[string(key)] == nil {
			mergers[string(key)] = NewMerger(g)
		}
		return mergers[string(key)].Add(key, value)
	}
	grouper := NewGrouper(g)
	for _, part := range parts {
		for _, line := range part {
			if err := grouper.Add([]byte(line)); err != nil {
				return nil, err
			}
		}
		if err := grouper.Drain(merge); err != nil {
			return nil, err
		}
	}
	var rows []string
	for _, key := range slices.Sorted(maps.Keys(mergers)) {
		row, err := mergers[key].AppendRow(nil, []byte(key))
		if err != nil {
			return nil, err
		}
		rows = append(rows, string(row))
	}
	return rows, nil
}

// summary applies every function to the second of two fields.
func summary(by ...int) *Grouping {
	g := &Grouping{Width: 2, By: by}
	for _, f := range []Func{Rows, Count, Sum, Mean, Min, Max} {
		g.Aggregates = append(g.Aggregates, Aggregate{Func: f, Column: "v", Field: 1})
	}
	return g
}

func TestAggregates(t *testing.T) {
	rows := []string{"a\t0.1", "b\t", "a\t0.2", "a\t", "\t10", "\t9"}
	want := []string{"\t2\t2\t19\t9.5\t9\t10", "a\t3\t2\t0.3\t0.15\t0.1\t0.2", "b\t1\t0\t\t\t\t"}
	if got, err := aggregate(summary(0), rows); !slices.Equal(got, want) {
		t.Errorf("by key: got %q, %v; want %q", got, err, want)
	}
	want = []string{"6\t4\t19.3\t4.825\t0.1\t10"}
	if got, err := aggregate(summary(), rows); !slices.Equal(got, want) {
		t.Errorf("without a key: got %q, %v; want %q", got, err, want)
	}
	if _, err := aggregate(summary(0), []string{"a\tten"}); !hasText(err, `group "a": column "v": "ten" is not a number`) {
		t.Errorf("the sum of a word: got %v", err)
	}
	least := &Grouping{Width: 1, Aggregates: []Aggregate{{Func: Min}}}
	if _, err := aggregate(least, []string{"1"}, []string{"one"}); !hasText(err, "both numbers and text") {
		t.Errorf("the minimum of a number and a word in different tasks: got %v", err)
	}
}

func TestAggregatesIgnoreHowRowsAreDivided(t *testing.T) {
	key := rapid.SampledFrom([]string{"", EmptyString, "a", `a\tb`})
	value := rapid.SampledFrom([]string{"", "1", "1.0", "-1", "0.1", "0.7", "1e20", "-1e20", "9223372036854775807"})
	row := rapid.Custom(func(t *rapid.T) string { return key.Draw(t, "key") + "\t" + value.Draw(t, "value") })
	rapid.Check(t, func(t *rapid.T) {
		rows := rapid.SliceOf(row).Draw(t, "rows")
		want, err := aggregate(summary(0), rows)
		if err != nil {
			t.Fatal(err)
		}
		shuffled := rapid.Permutation(rows).Draw(t, "shuffled")
		parts := slices.Collect(slices.Chunk(shuffled, rapid.IntRange(1, 5).Draw(t, "size")))
		if got, err := aggregate(summary(0), parts...); !slices.Equal(got, want) {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	})
}

func TestOrder(t *testing.T) {
	for key, ascending := range map[string][]string{
		"any":           {"-10", "-9.5", "2", "10", "1e3", EmptyString, "B", "a", `a\tb`, "a b", ""},
		"any desc":      {"ab", "a", "10", "2", "-1", ""},
		"any text":      {"-1", "10", "2", "a", ""},
		"ANY text DESC": {"a", "2", "10", ""},
		"s asc":         {"10", "2", ""},
		"day":           {"-0044-03-15", "0001-01-01", "2024-01-31", "2024-02-01", "10000-01-01", ""},
	} {
		k, err := typed.SortKey(key)
		if err != nil {
			t.Fatal(err)
		}
		order, err := NewOrder([]SortKey{k}, len(typed))
		if err != nil {
			t.Fatal(err)
		}
		var previous []byte
		for _, field := range ascending {
			next := order.AppendKey(nil, bytes.Split(everywhere(field), []byte("\t")))
			if bytes.Compare(previous, next) >= 0 {
				t.Errorf("by %s, %q does not follow its predecessor", key, field)
			}
			previous = next
		}
	}
}

// join runs a plan as the shuffle would, and returns the sorted rows. Commas separate the fields.
func join(t *testing.T, plan Join, how string, tables [2][]string) (rows []string) {
	t.Helper()
	values := map[string][2][]string{}
	for i, lines := range tables {
		if err := plan.Sides[i].Check(); err != nil {
			t.Fatal(err)
		}
		for _, line := range lines {
			packed, needed, err := plan.Sides[i].Pack(nil, bytes.Split([]byte(line), []byte(",")))
			if err != nil {
				t.Fatal(err)
			}
			if needed {
				key, value, _ := strings.Cut(string(packed), "\t")
				sides := values[key]
				sides[i] = append(sides[i], value)
				values[key] = sides
			}
		}
	}
	for key, sides := range values {
		for i, keepsOther := range []string{"right", "left"} {
			if sides[i] == nil && (how == keepsOther || how == "outer") {
				sides[i] = []string{""}
			}
		}
		for _, left := range sides[0] {
			for _, right := range sides[1] {
				row, err := plan.Result.Unpack(nil, []byte(key+"\t"+left+"\t"+right))
				if err != nil {
					t.Fatal(err)
				}
				rows = append(rows, strings.ReplaceAll(string(row), "\t", ","))
			}
		}
	}
	slices.Sort(rows)
	return rows
}

func TestJoin(t *testing.T) {
	inputs := [2]JoinInput{
		{Name: "l", Schema: Schema{{Name: "v"}, {Name: "unused", Unread: true}, {Name: "id"}}, Keys: []string{"id"}},
		{Name: "r", Schema: Schema{{Name: "key", Type: Number}, {Name: "v"}, {Name: "w"}}, Keys: []string{"key"}},
	}
	tables := [2][]string{{"a,01", "b,2", "c,"}, {"1,p,q", "1,r,", "3,s,t", ",u,v"}}
	for how, want := range map[string]string{
		"inner": "a,01,p,q a,01,r,",
		"left":  "a,01,p,q a,01,r, b,2,, c,,,",
		"right": ",,u,v ,3,s,t a,1,p,q a,1,r,",
		"outer": ",,u,v ,3,s,t a,1,p,q a,1,r, b,2,, c,,,",
	} {
		plan, err := PlanJoin(inputs, how)
		if err != nil {
			t.Fatal(err)
		}
		if got := ListNames(plan.Schema.Read().Names()); got != "v, id, r.v, w" {
			t.Errorf("%s: the columns are %s", how, got)
		}
		if got := strings.Join(join(t, plan, how, tables), " "); got != want {
			t.Errorf("%s: got %q, want %q", how, got, want)
		}
	}
}

func TestRefusedJoins(t *testing.T) {
	for keys, want := range map[string]string{
		"day": "l.n is a number and r.day is a date", "none": `r: there is no column "none"`, "n s": "has 1 columns, but that of r has 2",
	} {
		inputs := [2]JoinInput{{Name: "l", Schema: typed, Keys: []string{"n"}}, {Name: "r", Schema: typed, Keys: strings.Fields(keys)}}
		if _, err := PlanJoin(inputs, "inner"); !hasText(err, want) {
			t.Errorf("n = %s: got %v, want an error with %q", keys, err, want)
		}
	}
}

func TestRefusedOrderNamesItsCause(t *testing.T) {
	for fields, want := range map[string]string{
		"1|2.5|": "", "a|b": "", "2024-01-01|2023-12-31": "",
		"1|n/a":                 `text such as "n/a": if it means null, set format: {csv: {nulls: "n/a"}}`,
		"950|9,200":             `"9,200" has a thousands separator or a decimal comma`,
		"9,200.5":               `has a thousands separator: set format: {csv: {types: {"a": "number 1,234.5"}}}`,
		"9200,5":                "has a decimal comma",
		"$5|$10":                `replace("a", '$', '')::DOUBLE`,
		"$1,200":                "sql, which names the conversion",
		"5%|10%":                `"5%" has an unknown form`,
		"02.01.2024":            `"date DD.MM.YYYY"}}}, or "date MM.DD.YYYY"`,
		"1/31/2024 9:30":        `"timestamp MM/DD/YYYY hh:mm"}}};`,
		"2 Jan 2024":            `"date DD MMM YYYY"}}};`,
		"1| 2":                  "trim: true",
		"31/12/2024":            "date DD/MM/YYYY",
		"2024-01-31|2024/02/01": "several spellings of dates",
	} {
		d := Doubt{Column: "a"}
		for field := range strings.SplitSeq(fields, "|") {
			d.See(Row{[]byte(field)})
		}
		if err := d.Err(); want == "" && err != nil || want != "" && !hasText(err, want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}
