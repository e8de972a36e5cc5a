package protocol

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// LabelMounts is an automatic label of the nodes that can mount the shared tree inside a task. An
// earlier release ignores Require.Mounts, so whatever has mounts requires it.
const LabelMounts = "meshnode/mounts"

// MaxMounts limits the mounts of a task or a pool worker. Each has its own cache in the node's memory.
const MaxMounts = 8

// Mount shows a live directory of the shared tree to commands. Both paths are absolute and clean.
type Mount struct {
	Path     string `cbor:"1,keyasint" json:"path"`   // in the shared tree
	Target   string `cbor:"2,keyasint" json:"target"` // where a command finds it
	Writable bool   `cbor:"3,keyasint,omitempty" json:"writable,omitempty"`
}

// String returns the form that users write.
func (m Mount) String() string {
	text := "mesh:" + m.Path + ":" + m.Target
	if m.Writable {
		text += ":rw"
	}
	return text
}

// checkMountList returns an error if a mount is malformed or hides another, or if there are too many.
func checkMountList(mounts []Mount) error {
	if len(mounts) > MaxMounts {
		return fmt.Errorf("a task may have at most %d mounts, not %d; mount a directory that holds several", MaxMounts, len(mounts))
	}
	for i, m := range mounts {
		if !isMountPath(m.Path) || !isMountPath(m.Target) {
			return fmt.Errorf("the paths of the mount %.200q must be absolute and clean, with at most %d bytes of UTF-8", m, MaxEntryKey)
		}
		for _, other := range mounts[:i] {
			if atOrBelow(m.Target, other.Target) || atOrBelow(other.Target, m.Target) {
				return fmt.Errorf("the mounts at %s and %s overlap; give each a target of its own", other.Target, m.Target)
			}
		}
	}
	return nil
}

func isMountPath(p string) bool {
	isText := utf8.ValidString(p) && !strings.ContainsRune(p, 0)
	isClean := path.IsAbs(p) && path.Clean(p) == p
	return isText && isClean && len(p) <= MaxEntryKey
}

func atOrBelow(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

// WritesTree reports whether one of the mounts is writable.
func (r Require) WritesTree() bool {
	return slices.ContainsFunc(r.Mounts, func(m Mount) bool { return m.Writable })
}

// WithMountLabel returns r with LabelMounts if it has mounts. Other nodes must get r in this form.
func (r Require) WithMountLabel() Require {
	if len(r.Mounts) > 0 && !slices.Contains(r.Labels, LabelMounts) {
		r.Labels = slices.Concat(r.Labels, []string{LabelMounts})
	}
	return r
}

// checkMounts rejects a job that would treat the results of commands with mounts as reproducible.
func (m *Manifest) checkMounts() error {
	if len(m.Require.Mounts) > 0 && (m.Mode == Strict || m.Policy.Memo) {
		return errors.New("a mount can change at any time, so results that depend on one cannot be reused or compared")
	}
	return nil
}
