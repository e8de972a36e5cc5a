package protocol

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// MaxContent limits Manifest.Content. A large Python environment has a few hundred packages.
	MaxContent = 1024
	// MaxJobItems limits Manifest.Items.
	MaxJobItems = 10_000_000
)

// ItemsOf returns how many of a job's items one task has. The first items%tasks tasks have one more
// than the others.
func ItemsOf(items, tasks, index int) int {
	if index < items%tasks {
		return items/tasks + 1
	}
	return items / tasks
}

func (m *Manifest) checkContent() error {
	switch {
	case len(m.Content) > MaxContent:
		return fmt.Errorf("the content has %d entries, but the limit is %d", len(m.Content), MaxContent)
	case slices.Contains(m.Content, ""):
		return errors.New("the content has an entry without a CID")
	case m.Items < 0 || m.Items > MaxJobItems:
		return fmt.Errorf("the job has %d items, but the limit is %d", m.Items, MaxJobItems)
	}
	return nil
}
