package explain

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// Plan prints a plan's stages, its inputs and the nodes that hold them.
func Plan(w io.Writer, p api.Plan, known render.Names) error {
	name := ""
	if p.Name != "" {
		name = " " + termtext.Printable(p.Name)
	}
	fmt.Fprintf(w, "job%s: %s in %s, %s of input, %s, mode %s\n\n",
		name, quantity.Count(p.Tasks, "task"), quantity.Count(len(p.Stages), "stage"), quantity.FormatBytes(p.Bytes), render.Copies(p.Copies), p.Mode)
	rows := [][]string{{"STAGE", "KIND", "TASKS", "READS", "STEPS", "GIVES"}}
	for i := range p.Stages {
		s := &p.Stages[i]
		rows = append(rows, []string{s.Name, string(s.Kind), strconv.Itoa(s.Tasks), readsText(p, i), truncate(stepsText(s.Steps)), outputText(s)})
	}
	err := render.Table(w, rows)
	if len(p.Inputs) > 0 {
		rows = [][]string{{"INPUT", "FILES", "BYTES", "CID", "HELD BY"}}
		for _, in := range p.Inputs {
			rows = append(rows, []string{
				shortPath(in.Name), strconv.Itoa(in.Files), quantity.FormatBytes(in.Bytes), in.CID.String(), render.OrDash(known.List(in.Holders)),
			})
		}
		fmt.Fprintln(w)
		err = errors.Join(err, render.Table(w, rows))
	}
	if len(p.Held) > 0 {
		rows = [][]string{{"NODE", "INPUTS", "BYTES"}}
		for _, h := range p.Held {
			rows = append(rows, []string{known.Of(h.Node), fmt.Sprintf("%d of %d", h.Inputs, len(p.Inputs)), quantity.FormatBytes(h.Bytes)})
		}
		fmt.Fprintln(w)
		err = errors.Join(err, render.Table(w, rows))
	}
	if p.Unable != "" {
		fmt.Fprintf(w, "\nno live node can run this job: %s\nhint: %s\n", termtext.Printable(known.Replace(p.Unable)), advice.NoCapableNode(p.Lacks))
	}
	return err
}

// shortPath returns path relative to the current directory if that is shorter.
func shortPath(path string) string {
	if here, err := os.Getwd(); err == nil && filepath.IsAbs(path) {
		if rel, err := filepath.Rel(here, path); err == nil && len(rel) < len(path) {
			return rel
		}
	}
	return path
}

// stepsText formats a stage's steps, with the JSON arguments of operations as key=value words.
func stepsText(steps []string) string {
	out := make([]string, len(steps))
	for i, step := range steps {
		out[i] = step
		name, text, is := strings.Cut(step, " {")
		args := map[string]any{}
		if !is || json.Unmarshal([]byte("{"+text), &args) != nil {
			continue // a command may contain any text
		}
		out[i] = name
		for _, key := range slices.Sorted(maps.Keys(args)) {
			switch value := args[key].(type) {
			case nil, bool:
				if value == true {
					out[i] += " " + key
				}
			case []any:
				out[i] += " " + key + "=" + listText(value)
			case string:
				if value != "" && (termtext.Printable(value) != value || strings.Contains(value, " ")) {
					value = strconv.Quote(value)
				}
				if value != "" {
					out[i] += " " + key + "=" + value
				}
			default:
				if value != 0.0 {
					out[i] += fmt.Sprintf(" %s=%v", key, value)
				}
			}
		}
	}
	return strings.Join(out, " | ")
}

const planWidth = 60 // maximum width of the STEPS column

func truncate(text string) string {
	if r := []rune(text); len(r) > planWidth {
		return string(r[:planWidth-3]) + "..."
	}
	return render.OrDash(text)
}

// readsText describes the input of a stage's tasks.
func readsText(p api.Plan, i int) string {
	s := &p.Stages[i]
	name := func(j int) string { return p.Stages[j].Name }
	from, beside := render.Map(s.From, name), render.Map(s.Beside, name)
	text := strings.Join(from, ", ")
	switch {
	case len(s.Inputs) > 0 && s.Tasks > 1:
		text = fmt.Sprintf("%s, %s per split", quantity.FormatBytes(s.Bytes), quantity.FormatBytes((s.Bytes+int64(s.Tasks)-1)/int64(s.Tasks)))
	case len(s.Inputs) > 0:
		text = quantity.FormatBytes(s.Bytes)
	case len(s.From) == 0:
		text = "nothing"
	case s.Width > 1:
		text += fmt.Sprintf(", %d results per task", s.Width)
	}
	if len(beside) > 0 {
		text += ", with side data from " + strings.Join(beside, ", ")
	}
	return text
}

// outputText describes how a stage partitions its output.
func outputText(s *api.PlannedStage) string {
	if s.Partitions == 0 {
		return "-"
	}
	by := map[protocol.Partitioner]string{protocol.ByHash: "by key", protocol.ByTurns: "in turn",
		protocol.ByRange: "by range", protocol.BySpread: "by range", protocol.ByIndex: "by index"}[s.By]
	text := quantity.Count(s.Partitions, "partition") + " " + by
	if s.Combine != "" {
		text += ", combined by " + stepsText([]string{s.Combine})
	}
	return text
}

// listText formats a list of decoded JSON values.
func listText(values []any) string {
	texts := make([]string, len(values))
	for i, value := range values {
		if text, ok := value.(string); ok {
			texts[i] = strconv.Quote(text)
			continue
		}
		encoded, _ := json.Marshal(value) // it was decoded from JSON
		texts[i] = termtext.Printable(string(encoded))
	}
	return "[" + strings.Join(texts, " ") + "]"
}
