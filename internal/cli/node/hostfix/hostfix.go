// Package hostfix plans and applies the changes to a machine that meshnode doctor --fix offers.
//
// [Machine.Plan] only reads. [Machine.Apply] does exactly what [Fix.String] shows. No fix changes a
// setting of the kernel or replaces a file. All functions are safe for concurrent use.
package hostfix

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/node/service"
)

// Machine is the subject of fixes.
type Machine struct {
	service.Host
	Dir     string // the node's directory
	Program string // the absolute path of meshnode, without symbolic links

	rootUID uint32 // the owner of the system's files, which differs only in tests
}

// Fix is the remedy for one problem.
type Fix struct {
	Problem string
	File    string   // if set, root creates this file first
	Content string   // of File
	Command []string // nil if only the user can solve the problem
	Advice  string   // what remains for the user to do or to know
}

// Automatic reports whether Apply has anything to do.
func (f Fix) Automatic() bool { return f.Command != nil }

// String describes the problem and every change.
func (f Fix) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, f.Problem)
	if f.File != "" {
		fmt.Fprintf(&b, "  create %s as root:\n", f.File)
		for line := range strings.Lines(f.Content) {
			b.WriteString("    | " + line)
		}
	}
	if f.Automatic() {
		b.WriteString("  run:")
		for _, word := range f.Command {
			b.WriteString(" " + shellword.Quote(word))
		}
		b.WriteString("\n")
	}
	for line := range strings.Lines(f.Advice) {
		fmt.Fprintln(&b, "  "+strings.TrimSpace(line))
	}
	return b.String()
}

// Plan returns the fixes that the machine needs.
func (m Machine) Plan(ctx context.Context) ([]Fix, error) {
	if m.OS != "linux" {
		return nil, nil
	}
	lingering, err := m.lingering(ctx)
	if err != nil {
		return nil, err
	}

	var fixes []Fix
	for _, fix := range []*Fix{m.appArmor(), lingering, m.unifiedMemory()} {
		if fix != nil {
			fixes = append(fixes, *fix)
		}
	}
	return fixes, nil
}

// Apply makes the changes of an automatic fix. If its command fails, its file is removed again, so that
// the next boot does not meet it.
func (m Machine) Apply(ctx context.Context, f Fix) error {
	if f.File != "" {
		if err := m.InstallFile(ctx, f.File, []byte(f.Content)); err != nil {
			return err
		}
	}

	_, err := m.Run(ctx, f.Command...)
	if err == nil || f.File == "" {
		return err
	}
	if _, undoErr := m.Run(context.WithoutCancel(ctx), m.AsRoot("rm", f.File)...); undoErr != nil {
		return fmt.Errorf("%w; %w", err, undoErr)
	}
	return err
}

func (m Machine) path(name string) string { return filepath.Join(m.Root, name) }

func (m Machine) has(name string) bool {
	_, err := os.Lstat(m.path(name))
	return err == nil
}

// read returns the trimmed text of a file, or "".
func (m Machine) read(name string) string {
	text, _ := os.ReadFile(m.path(name))
	return strings.TrimSpace(string(text))
}
