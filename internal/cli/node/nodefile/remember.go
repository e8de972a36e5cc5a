package nodefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// heading starts a newly created file.
const heading = `# Settings of this node. meshnode start reads this file and saves some of its flags here.
# You may edit it; the keys are the flags in: meshnode start --help
`

// ErrLayout is returned for a file that cannot be updated in place, such as a mapping in braces.
var ErrLayout = errors.New("the file does not have one setting per line, so it cannot be updated")

// Remember writes settings to the file if they differ from its contents. Other settings, comments
// and blank lines are preserved. When a multi-line list changes, the old one is kept as a comment.
func (f *File) Remember(settings []Setting) error {
	text := string(f.text)
	for _, s := range settings {
		now, err := parse(f.Path, []byte(text), names(settings, f.Settings))
		if err != nil {
			return err
		}
		if text, err = now.with(s); err != nil {
			return fmt.Errorf("saving %s in %s: %w", s.Name, f.Path, err)
		}
	}
	if text == string(f.text) {
		return nil
	}
	if f.text == nil {
		text = heading + text
	}
	return replace(f.Path, []byte(text))
}

func names(lists ...[]Setting) (out []string) {
	for _, s := range slices.Concat(lists...) {
		out = append(out, s.Name)
	}
	return out
}

// with returns the file's text with s applied.
func (f *File) with(s Setting) (string, error) {
	value, err := s.encode()
	if err != nil {
		return "", err
	}
	line, text := s.Name+": "+value, string(f.text)
	i, count := slices.IndexFunc(f.Settings, func(old Setting) bool { return old.Name == s.Name }), len(f.Settings)
	switch {
	case i >= 0 && slices.Equal(f.Settings[i].Values, s.Values):
		return text, nil
	case f.root != nil && (f.root.Style&yaml.FlowStyle != 0 || f.root.Column != 1):
		return "", ErrLayout
	case i >= 0:
		text = f.replaceValue(i, value, line)
	default:
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		text += line + "\n"
		count++
	}
	// The user's layout may be anything, so verify that the edit has the intended meaning.
	after, err := parse(f.Path, []byte(text), append(names(f.Settings), s.Name))
	if err != nil || !after.has(s) || len(after.Settings) != count {
		return "", ErrLayout
	}
	for _, other := range f.Settings {
		if other.Name != s.Name && !after.has(other) {
			return "", ErrLayout
		}
	}
	return text, nil
}

func (f *File) has(s Setting) bool {
	return slices.ContainsFunc(f.Settings, func(is Setting) bool { return is.Name == s.Name && slices.Equal(is.Values, s.Values) })
}

// replaceValue replaces the value of setting i and keeps any trailing comment.
func (f *File) replaceValue(i int, value, line string) string {
	lines := strings.SplitAfter(string(f.text), "\n")
	key, old := f.root.Content[2*i], f.root.Content[2*i+1]
	first, last := key.Line-1, f.lastLine(i, lines)
	if first < last {
		for j := first; j <= last; j++ {
			lines[j] = "# " + lines[j]
		}
		if !strings.HasSuffix(lines[last], "\n") {
			lines[last] += "\n"
		}
		return strings.Join(slices.Insert(lines, last+1, line+"\n"), "")
	}
	end := strings.TrimRight(lines[first], "\r\n")
	rest := lines[first][len(end):]
	if comment := old.LineComment; comment != "" {
		if at := strings.LastIndex(end, comment); at >= 0 {
			rest = " " + end[at:] + rest
		}
	} else if comment := key.LineComment; comment != "" {
		rest = " " + comment + rest
	}
	lines[first] = line + rest
	return strings.Join(lines, "")
}

// lastLine returns the zero-based index of the last line of setting i, excluding trailing comments
// and blank lines.
func (f *File) lastLine(i int, lines []string) int {
	last := len(lines) - 1
	if 2*i+2 < len(f.root.Content) {
		last = f.root.Content[2*i+2].Line - 2
	}
	first := f.root.Content[2*i].Line - 1
	for last > first {
		line := strings.TrimSpace(lines[last])
		if line != "" && line[0] != '#' && line != "..." {
			break
		}
		last--
	}
	return last
}

// encode formats the values as one line of YAML.
func (s Setting) encode() (string, error) {
	nodes := make([]*yaml.Node, 0, len(s.Values))
	for _, v := range s.Values {
		n := &yaml.Node{Kind: yaml.ScalarNode, Value: v}
		if strings.ContainsAny(v, "\r\n") || isNull(n) {
			n.Style, n.Tag = yaml.DoubleQuotedStyle, "!!str"
		}
		nodes = append(nodes, n)
	}
	out := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle, Content: nodes}
	if !s.List && len(nodes) == 1 {
		out = nodes[0]
	}
	b, err := yaml.Marshal(out)
	return strings.TrimSpace(string(b)), err
}

// replace writes a file atomically. A new file is private to its owner, and a symbolic link is
// followed.
func replace(path string, text []byte) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	old, missing := os.Stat(path)
	err := disk.ReplaceFile(path, text, false)
	if err == nil && missing == nil {
		err = os.Chmod(path, old.Mode().Perm())
	}
	if err != nil {
		return fmt.Errorf("writing the node's settings: %w", err)
	}
	return nil
}
