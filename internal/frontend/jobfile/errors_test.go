package jobfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/frontend/jobfile"
)

// TestMistakes checks the position and text of errors. If want has several lines, each is one
// error, and there must be no others.
func TestMistakes(t *testing.T) {
	const head = "stages:\n" // line 1
	for _, test := range []struct{ text, want string }{
		// The file.
		{"", `1:1: the file is empty`},
		{"# nothing\n", `1:1: the file is empty`},
		{"stages: [\n", `1:1: invalid YAML: `},
		{"stages:\n\t- name: x\n", `2:2: invalid YAML: found character that cannot start any token; indent YAML with spaces, not tabs`},
		{"stages:\n  - name: a\n    in: x\n  - name: b\n    from: a\n   count: {}\n  - name: c\n", `6:4: invalid YAML: did not find expected '-'`},
		{"stages:\n  - name: a\n    in: x\n\tcount: {}\n  - name: c\n", `4:2: invalid YAML: `},
		{"name: a: b\n", `1:1: invalid YAML: mapping values are not allowed in this context`},
		{"a: \xff\n", `1:4: the file is not valid UTF-8`},
		{"- a\n", `1:1: a job must be a mapping of name, in, stages, `},
		{"name: x\n", `1:1: the job has no stages`},
		{"stages: [{name: s, in: a.txt}]\n---\nname: two\n", `2:1: a second document begins here`},
		{"stages: [{name: s, in: *gone}]\n", `invalid YAML: unknown anchor 'gone' referenced`},
		// The job.
		{"nmae: x\nstages: [{name: s, in: a.txt}]", `1:1: a job has no field "nmae": did you mean name?`},
		{"depends_on: x\nstages: [{name: s, in: a.txt}]", `1:1: a job has no field "depends_on": the choices are `},
		{"environment: {}\nlog-limit: 1K\nstages: [{name: s, in: a.txt}]",
			"1:1: a job has no field \"environment\": did you mean env?\n2:1: a job has no field \"log-limit\": did you mean log_limit?"},
		{"map: m.go\nstages: [{name: s, in: a.txt}]", `1:1: a job has no field "map": it belongs to a stage, under stages:`},
		{"name: [x]\nstages: [{name: s, in: a.txt}]", `1:7: name must be a string, not a list`},
		{"name: a\nname: b\nstages: [{name: s, in: a.txt}]", `2:1: a job has "name" twice, first in line 1`},
		{"copies: 17\nstages: [{name: s, in: a.txt}]", `1:9: copies must be an integer from 1 to 16, not "17"`},
		{"copies: many\nstages: [{name: s, in: a.txt}]", `1:9: copies must be an integer from 1 to 16, not "many"`},
		{"split: big\nstages: [{name: s, in: a.txt}]", `1:8: split: a size must be at least 1 byte`},
		{"timeout: 0s\nstages: [{name: s, in: a.txt}]", `1:10: timeout: a duration needs a unit`},
		{"mode: lax\nstages: [{name: s, in: a.txt}]", `1:7: mode must be one of strict, provenance, not "lax": `},
		{"policy: {strategy: lod}\nstages: [{name: s, in: a.txt}]",
			`1:20: strategy must be one of load, random, resource, locality, not "lod": did you mean load?`},
		{"policy: {queue: sjf, priority: 5}\nstages: [{name: s, in: a.txt}]", `1:22: priority has no effect with queue: sjf`},
		{"require: {cpus: 2}\nstages: [{name: s, in: a.txt}]", `1:11: require has no field "cpus": did you mean cpu?`},
		{"require: {labels: 'a b'}\nstages: [{name: s, in: a.txt}]", `1:19: labels: "a b" is not a valid label`},
		{"require: {gpu: 1.5}\nstages: [{name: s, in: a.txt}]", `1:16: gpu must be a number of GPUs`},
		{"require: {resources: [a]}\nstages: [{name: s, in: a.txt}]", `1:22: resources must map`},
		{"require: {resources: {a: 0}}\nstages: [{name: s, in: a.txt}]", `1:23: resources: the amount of a must be from 1`},
		{"env: [A]\nstages: [{name: s, in: a.txt}]", `1:7: env: A has no value and is not set in the current environment`},
		{"env: {MESHNODE_X: 1, 2: 3}\nstages: [{name: s, in: a.txt}]",
			"1:7: env: names that begin with MESHNODE_ are reserved\n1:22: env: invalid variable name \"2\""},
		{"env: [A=1, A=2]\nstages: [{name: s, in: a.txt}]", `1:12: env: A is set twice`},
		{"files: [a.txt, sub/a.txt]\nstages: [{name: s, in: a.txt}]", `1:16: two files are named a.txt`},
		{"files: gone\nstages: [{name: s, in: a.txt}]", `1:8: files: dir/gone does not exist`},
		{"in: a.txt\nstages: [{name: s, in: a.txt}]", `1:5: no stage reads the job's in:`},
		{"stages: {s: {in: a.txt}}", `1:9: stages must be a list of mappings, each with a name, not a mapping`},
		{"stages: []", `1:9: stages must be a list of mappings, each with a name, not a list`},
		// Stages and their inputs.
		{head + "- s", `2:3: a stage must be a mapping of name, in, from, beside, steps, `},
		{head + "- {in: a.txt}", `2:3: this stage has no name`},
		{head + "- {name: a b, in: a.txt}", `2:10: invalid stage name "a b"`},
		{head + "- {name: '', in: a.txt}", `2:10: invalid stage name ""`},
		{head + "- {name: [], in: a.txt}", `2:10: the name of a stage must be a string, not a list`},
		{head + "- {name: s}", `2:10: the stage s has no input: add in: with paths, or from: with stages`},
		{head + "- {name: s, in: a.txt}\n- {name: t, in: a.txt, from: s}", `3:10: the stage t has both in: and from:`},
		{head + "- {name: s, in: a.txt}\n- {name: s, from: s}", `3:10: two stages are named s, the first in line 2`},
		{head + "- {name: words, in: a.txt}\n- {name: t, from: [words, wrods]}", `3:27: there is no stage "wrods": did you mean words?`},
		{head + "- {name: s, from: t}\n- {name: t, in: a.txt}\n- {name: u, from: s}", `2:19: the stage t is defined later, in line 3: move it above`},
		{head + "- {name: s, from: s}", `2:19: the stage s reads itself`},
		{head + "- {name: s, from: t}\n- {name: t, from: s}", `2:19: the stages s and t read each other`},
		{head + "- {name: s, in: a.txt}\n- {name: t, in: a.txt}", `2:10: no stage reads s, and only the last stage produces the result`},
		{head + "- {name: s, in: [gone, '*.gz']}", "2:18: in: dir/gone does not exist\n2:24: in: nothing matches dir/*.gz"},
		{head + "- {name: s, in: '[a'}", `2:17: in: the pattern "[a" is malformed`},
		{head + "- {name: s, in: {format: csv}}", `2:17: in requires paths`},
		{head + "- {name: s, in: {paths: a.txt, csv: }}", `2:32: in has no field "csv": use format: csv`},
		{head + "- {name: s, in: {paths: a.txt, format: cvs}}",
			`2:40: format must be one of lines, whole, csv, parquet, jsonl, fixed, not "cvs": did you mean csv?`},
		{head + "- {name: s, in: {paths: a.txt, format: fixed}}", `2:40: format: fixed requires the record size`},
		{head + "- {name: s, in: {paths: a.txt, format: fixed x}}", `2:40: the size of a record must be an integer from 1 to`},
		{head + "- {name: s, in: {paths: a.txt, format: {whole: 3}}}", `2:48: format: whole has no options`},
		{head + "- {name: s, in: {paths: a.txt, format: whole}, sort: }",
			`2:48: sort reads lines, but its input is whole files: read them with a program (map:)`},
		{head + "- {name: s, in: {paths: a.txt, format: fixed 9}, distinct: }", `2:50: distinct reads lines, but its input is records of 9 bytes`},
		{head + "- {name: s, in: {paths: a.txt, format: fixed 9}}\n- {name: t, from: s, map: m.go}", `3:19: the stage s produces records of 9 bytes`},
		{head + "- {name: s, in: {paths: a.txt, format: fixed 9}, sort: {offset: 5, length: 5}}",
			`2:50: sort: a key of 5 bytes at offset 5 of records of 9 bytes`},
		{head + "- {name: s, in: a.txt, sort: {length: 5}}", `2:24: sort reads lines or records`},
		{head + "- {name: s, in: a.txt, format: csv}", `2:24: a stage has no field "format": it belongs under in:, next to paths:`},
		{head + "- {name: s, in: a.txt}\n- {name: t, from: s, beside: s, sort: }", `3:30: beside has no effect`},
		// Verbs.
		{head + "- {name: s, in: a.txt, srot: }", `2:24: a stage has no field "srot": did you mean sort?`},
		{head + "- {name: s, in: a.txt, partitions: 3}", `2:24: a stage has no field "partitions": it is an option of aggregate, distinct, group, join, `},
		{head + "- {name: s, in: a.txt, by_key: true}", `2:24: a stage has no field "by_key": it is an option of repartition`},
		{head + "- {name: s, in: a.txt, map: m.go, sort: }", `2:35: the stage has two verbs, map and sort: list them in order under steps:`},
		{head + "- {name: s, in: a.txt, steps: [distinct], sort: }", `2:43: the stage has steps, so sort belongs among them`},
		{head + "- {name: s, in: a.txt, steps: distinct}", `2:31: steps must be a list of verbs, each with its options, not "distinct"`},
		{head + "- {name: s, in: a.txt, steps: [dinstict, {gruop: }]}",
			"2:32: unknown verb \"dinstict\": did you mean distinct?\n2:43: unknown verb \"gruop\": did you mean group?"},
		{head + "- {name: s, in: a.txt, steps: [[sort]]}", `2:32: an item of steps must be a verb`},
		{head + "- name: s\n  in: a.txt\n  steps:\n  - top: 10\n    by: -n\n", `5:5: an item of steps must be one verb, but this has top and by`},
		{head + "- {name: s, in: a.txt, map: }", `2:29: map requires program, as in map: words.go`},
		{head + "- {name: s, in: a.txt, map: m.sh}", `2:29: map: "m.sh" is not a program; a program is x.wasm, x.go`},
		{head + "- {name: s, in: a.txt, map: gone.go}", `2:29: map: dir/gone.go does not exist`},
		{head + "- {name: s, in: a.txt, map: 'exec:'}", `2:29: map: the program "exec:" names nothing after the colon`},
		{head + "- {name: s, in: a.txt, reduce: {program: m.go, combiner: m.go}}", `2:48: reduce has no field "combiner": did you mean combine?`},
		{head + "- {name: s, in: a.txt, reduce: {program: m.go, combine: m.go, key: -k1}}", `2:48: combine cannot be used with key:`},
		{head + "- {name: s, in: a.txt, reduce: {program: m.go, separator: ','}}", `2:48: separator requires key or order`},
		{head + "- {name: s, in: a.txt, reduce: {program: m.go, key: -s}}", `2:48: key must select fields`},
		{head + "- {name: s, in: a.txt, reduce: {program: m.go, partitions: 0}}", `2:60: partitions must be auto or an integer from 1 to 4096, not "0"`},
		{head + "- {name: s, in: a.txt, sort: {by: -k2,2nr}}", `2:39: sort has no field "2nr": within { } a comma ends a value, so quote what has one`},
		{head + "- {name: s, in: a.txt, steps: [{sort: -k1,1}]}", `2:43: within { } a comma ends a value, so quote what has one`},
		{head + "- {name: s, in: a.txt, sort: -M}", `2:30: by: the sort option -M is not supported`},
		{head + "- {name: s, in: a.txt, sort: \"-t ',\"}", `2:30: by: the quote ' is never closed`},
		{head + "- {name: s, in: a.txt, sort: {by: '-t ; -n', separator: ','}}", `2:46: conflicting sort options: two separators`},
		{head + "- {name: s, in: a.txt, top: 10}", `2:29: top requires by, as in top: {n: 10, by: "-k2,2nr"}`},
		{head + "- {name: s, in: a.txt, top: {by: -n}}", `2:29: top requires n`},
		{head + "- {name: s, in: a.txt, head: 0}", `2:30: n must be an integer of at least 1, not "0"`},
		{head + "- {name: s, in: a.txt, sample: 2}", `2:32: fraction must be a number from 0 to 1 or a percentage such as 10%, not "2"`},
		{head + "- {name: s, in: a.txt, count: 3}", `2:31: count takes no options, but got "3"`},
		{head + "- {name: s, in: a.txt, sum: 3}", `2:29: sum takes a mapping of options, or nothing, not "3"`},
		{head + "- {name: s, in: a.txt, join: }", `2:24: join: it must be the first step`},
		{head + "- {name: s, in: a.txt}\n- {name: t, from: s, join: }", `3:22: join: from: must name two or more stages`},
		{head + "- {name: s, in: a.txt}\n- {name: t, from: s, union: }", `3:22: union: from: must name two or more stages`},
		{head + "- {name: s, in: a.txt}\n- {name: t, in: a.txt}\n- {name: u, from: [s, t], join: sideways}",
			`4:33: how must be one of inner, left, right, outer, not "sideways"`},
		{head + "- {name: s, in: a.txt}\n- {name: t, in: a.txt}\n- {name: u, from: [s, t], join: {how: outer, broadcast: true}}",
			`4:34: with broadcast, how must be inner or left`},
		{head + "- {name: s, in: a.txt}\n- {name: t, in: a.txt}\n- {name: u, from: [s, t, s], join: left}",
			`4:30: join: 3 stages can only be joined with how: inner`},
		{head + "- {name: s, in: a.txt, group: {lossy: yes}}", `2:39: lossy must be true or false, not "yes"`},
		{head + "- {name: s, in: a.txt, json: }", `2:30: json requires fields, as in json: [user.id, time]`},
		{head + "- {name: s, in: a.txt, csv: {to: xml}}", `2:34: to must be one of tsv, json, not "xml"`},
		{head + "- {name: s, in: a.txt, csv: {comma: ';;'}}", `2:29: csv: comma is ";;"`},
		{head + "- {name: s, in: a.txt, csv: {header: [a, a]}}", `2:29: csv: two columns have the name "a"`},
		{head + "- {name: s, in: a.txt, csv: {delimiter: ';'}}", `2:30: csv has no field "delimiter": did you mean comma?`},
		{head + "- {name: s, in: a.txt, sketch: countmin}", `2:32: sketch: countmin estimates the frequency of keys: name them in keys:`},
		{head + "- {name: s, in: a.txt, sketch: {kind: hll, keys: [a]}}", `2:44: keys applies only to bloom and countmin`},
		{head + "- {name: s, in: a.txt, sketch: {kind: hll, rate: 0.1}}", `2:32: sketch: capacity or rate applies only to the kind bloom`},
		{head + "- {name: s, in: a.txt, op: haed}", `2:28: op: there is no operation "haed": did you mean head?`},
		{head + "- {name: s, in: a.txt, op: {head: {m: 3}}}", `2:28: head: json: unknown field "m"`},
		{head + "- {name: s, in: a.txt, op: {head: 3}}", `2:35: op: the arguments of head: they must be a mapping, not "3"`},
		{head + "- {name: s, in: a.txt, op: lookup}", `2:24: op: the operation needs side data: name exactly one stage in beside: of the stage s`},
		{head + "- {name: s, in: a.txt, op: values}", `2:24: op reads length-prefixed pairs, but its input is lines`},
		{head + "- {name: s, in: a.txt, steps: [{op: keys}, count]}", `2:44: count reads lines, but its input is length-prefixed pairs: convert them`},
		{head + "- {name: x-split, in: a.txt}\n- {name: x, from: x-split, steps: [{map: m.go}, count]}\n- {name: x-count, from: [x, x-split], sort: }", ``},
		{head + "- {name: x, in: a.txt, sort: }\n- {name: x-split, from: x, map: m.go}",
			`2:10: the stage x needs an intermediate stage named x-split, but another stage has that name`},
	} {
		_, err := parse(test.text)
		if test.want == "" {
			if err != nil {
				t.Errorf("%s\nis refused: %v", test.text, err)
			}
			continue
		}
		if err == nil {
			t.Errorf("%s\nwas accepted", test.text)
			continue
		}
		got := mistakes(t, err)
		want := strings.Split(test.want, "\n")
		if len(got) > len(want) && len(want) > 1 {
			t.Errorf("%s\ngives\n%v", test.text, err)
		}
		for i, w := range want {
			text := ""
			if i < len(got) {
				text = fmt.Sprintf("%d:%d: %s", got[i].Line, got[i].Column, got[i].Text)
			}
			if !strings.Contains(text, w) || w[0] >= '0' && w[0] <= '9' && !strings.HasPrefix(text, w) {
				t.Errorf("%s\ngives\n%v\nnot\n%s", test.text, err, w)
			}
		}
	}
}

func TestErrorText(t *testing.T) {
	m := &jobfile.Mistakes{File: "a.yaml"}
	for i := range 25 {
		m.All = append(m.All, jobfile.Mistake{Line: i + 1, Column: 2, Text: "wrong"})
	}
	lines := strings.Split(m.Error(), "\n")
	if len(lines) != 21 || lines[0] != "a.yaml:1:2: wrong" || lines[20] != "... and 5 more" {
		t.Errorf("it is printed as %q", lines)
	}
}

// TestAliases checks that aliases cannot expand a small file without bound.
func TestAliases(t *testing.T) {
	var b strings.Builder
	b.WriteString("x-a: &a [a.txt, a.txt, a.txt]\n")
	for c := 'b'; c < 'z'; c++ {
		fmt.Fprintf(&b, "x-%c: &%c [*%c, *%c, *%c]\n", c, c, c-1, c-1, c-1)
	}
	b.WriteString("stages:\n- name: s\n  in: *y\n")
	if _, err := parse(b.String()); err == nil {
		t.Error("nested lists were accepted as paths")
	}
	if got := outline(must(t, "x-in: &in [a.txt]\nstages:\n- {name: s, in: *in}\n")); got != "s<a.txt" {
		t.Errorf("an alias gives %s", got)
	}
	if _, err := parse("stages:\n- &s\n  name: s\n  in: a.txt\n  op: {head: {n: *s}}\n"); err == nil {
		t.Error("a recursive mapping was accepted")
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{
		"stages:\n- name: s\n  in: a.txt\n  sort: {by: \"-k2,2nr\", partitions: 3}\n",
		"stages: [{name: a, in: a.txt}, {name: b, in: '*.txt'}, {name: j, from: [a, b], join: {how: left, broadcast: true}}]",
		"env: {A: 1}\npolicy: {priority: 3}\nstages: [{name: s, in: {paths: u.csv, format: {csv: " +
			"{header: true}}}, steps: [distinct, {head: 3}, index, {op: {keys: {options: [-n]}}}]}]",
		"x: &a [*a]\nstages: *a", "a: &a {b: *a}\nstages:\n- {name: s, in: a.txt, op: {head: *a}}", "!!binary x", "? [a]\n: b", "<<: {name: x}", "%YAML 9",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		spec, err := parse(text)
		if err != nil {
			breaks := 0 // YAML has several kinds of line breaks
			for _, end := range []string{"\n", "\r", "\u0085", "\u2028", "\u2029"} {
				breaks += strings.Count(text, end)
			}
			for _, m := range mistakes(t, err) {
				if m.Line < 1 || m.Column < 1 || m.Text == "" || m.Line > breaks+2 {
					t.Fatalf("%q has the mistake %+v", text, m)
				}
			}
			return
		}
		seen := map[string]bool{}
		for _, s := range spec.Stages {
			if seen[s.Name] || s.Name == "" {
				t.Fatalf("%q has two stages %q", text, s.Name)
			}
			for _, from := range append(s.From, s.Beside...) {
				if !seen[from] {
					t.Fatalf("%q: %s reads %s, which does not precede it", text, s.Name, from)
				}
			}
			seen[s.Name] = true
		}
	})
}
