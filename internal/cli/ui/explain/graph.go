package explain

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// edge is an edge from an input or a stage to a stage.
type edge struct {
	from   string
	to     string
	text   string
	beside bool
}

// graphOf returns a plan's nodes, as pairs of ID and label, and its edges. It omits the stages that
// concatenate the result.
func graphOf(p api.Plan) (boxes [][2]string, lines []edge) {
	for i, in := range p.Inputs {
		boxes = append(boxes, [2]string{"i" + strconv.Itoa(i), shortPath(in.Name) + "\n" + quantity.FormatBytes(in.Bytes)})
	}
	for i := range p.Stages {
		s := &p.Stages[i]
		if s.Kind == protocol.ConcatStage {
			continue
		}
		name := "s" + strconv.Itoa(i)
		text := fmt.Sprintf("%s\n%s, %s", s.Name, s.Kind, quantity.Count(s.Tasks, "task"))
		var steps []string
		for _, step := range s.Steps {
			verb, _, _ := strings.Cut(step, " {") // the arguments would make the label too long
			steps = append(steps, verb)
		}
		if len(steps) > 0 {
			text += "\n" + truncate(strings.Join(steps, " | "))
		}
		boxes = append(boxes, [2]string{name, text})
		for _, in := range s.Inputs {
			lines = append(lines, edge{from: "i" + strconv.Itoa(in), to: name})
		}
		for _, from := range s.From {
			line := edge{from: "s" + strconv.Itoa(from), to: name}
			if n := p.Stages[from].Partitions; n > 0 {
				line.text = "shuffle " + strconv.Itoa(n)
			}
			lines = append(lines, line)
		}
		for _, from := range s.Beside {
			lines = append(lines, edge{from: "s" + strconv.Itoa(from), to: name, text: "beside", beside: true})
		}
	}
	return boxes, lines
}

// label escapes each line of text, and joins the lines with newline.
func label(text string, escaper *strings.Replacer, newline string) string {
	escape := func(line string) string { return escaper.Replace(termtext.Printable(line)) }
	return strings.Join(render.Map(strings.Split(text, "\n"), escape), newline)
}

// Dot writes a plan as a Graphviz graph.
func Dot(w io.Writer, p api.Plan) error {
	var b strings.Builder
	escaper := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	quote := func(text string) string { return `"` + label(text, escaper, `\n`) + `"` }
	fmt.Fprintf(&b, "digraph %s {\n  rankdir=LR;\n  node [shape=box, fontname=\"sans-serif\"];\n", quote(p.Name))
	boxes, lines := graphOf(p)
	for _, box := range boxes {
		shape := ""
		if box[0][0] == 'i' {
			shape = ", shape=folder"
		}
		fmt.Fprintf(&b, "  %s [label=%s%s];\n", box[0], quote(box[1]), shape)
	}
	for _, l := range lines {
		var attributes []string
		if l.text != "" {
			attributes = append(attributes, "label="+quote(l.text))
		}
		if l.beside {
			attributes = append(attributes, "style=dashed")
		}
		text := ""
		if len(attributes) > 0 {
			text = " [" + strings.Join(attributes, ", ") + "]"
		}
		fmt.Fprintf(&b, "  %s -> %s%s;\n", l.from, l.to, text)
	}
	b.WriteString("}\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// Mermaid writes a plan as a Mermaid flowchart.
func Mermaid(w io.Writer, p api.Plan) error {
	var b strings.Builder
	// Mermaid's escapes start with #, and it interprets HTML and Markdown.
	escaper := strings.NewReplacer("#", "#35;", `"`, "#quot;", "<", "#lt;", ">", "#gt;", "`", "#96;")
	escaped := func(text string) string { return label(text, escaper, "<br/>") }
	b.WriteString("flowchart LR\n")
	boxes, lines := graphOf(p)
	for _, box := range boxes {
		form := [2]string{"[", "]"}
		if box[0][0] == 'i' {
			form = [2]string{"[(", ")]"}
		}
		fmt.Fprintf(&b, "  %s%s\"%s\"%s\n", box[0], form[0], escaped(box[1]), form[1])
	}
	for _, l := range lines {
		arrow := "-->"
		if l.beside {
			arrow = "-.->"
		}
		if l.text != "" {
			arrow += `|"` + escaped(l.text) + `"|`
		}
		fmt.Fprintf(&b, "  %s %s %s\n", l.from, arrow, l.to)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
